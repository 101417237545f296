import { symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { zodPackages } from '../prepare/npm.ts'
import { startNodeProcess } from '../support/node-process.ts'
import { tempDir } from '../support/temp-dir.ts'

const plugin = `
import { serializerCompiler, validatorCompiler } from 'fastify-type-provider-zod'
import { z } from 'zod'

export default async function shop (app) {
  app.setValidatorCompiler(validatorCompiler).setSerializerCompiler(serializerCompiler)
  const order = z.object({ count: z.coerce.number() })
  const response = { 200: order, 201: { content: { 'application/json': { schema: order } } } }
  const schema = { summary: 'Order', params: z.object({ id: z.string() }), querystring: order, response }
  app.get('/orders/:id', { schema }, async (request) => request.query)
}`

test('validates with Zod, and leaves its schemas out of the OpenAPI document', { skip: zodPackages.missing }, async (t) => {
  const folder = tempDir(t)
  symlinkSync(zodPackages.path('node_modules'), join(folder, 'node_modules'))
  writeFileSync(join(folder, 'shop.mjs'), plugin)
  const { url } = await startNodeProcess(t, { CHANGEWELL_PLUGINS: join(folder, 'shop.mjs') })
  const read = async (path: string): Promise<any> => (await fetch(url + path)).json()
  t.strictSame(await read('/orders/a?count=2'), { count: 2 })
  t.equal((await read('/orders/a?count=x')).status, 400)
  const { summary, parameters, responses } = (await read('/openapi.json')).paths['/orders/{id}'].get
  t.equal(summary, 'Order')
  t.strictSame(parameters.flatMap(({ name }: any) => name ?? []), ['id'])
  t.strictSame([responses[200].content, responses[201]], [undefined, undefined])
})
