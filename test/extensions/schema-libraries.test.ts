import { symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { schemaLibraries } from '../prepare/npm.ts'
import { startNodeProcess } from '../support/node-process.ts'
import { tempDir } from '../support/temp-dir.ts'

const plugin = `
import { validatorCompiler } from 'fastify-type-provider-zod'
import Joi from 'joi'
import * as v from 'valibot'
import { z } from 'zod'

const zod = z.object({ id: z.coerce.number() })
const orders = { zod, joi: Joi.object({ id: Joi.number() }), valibot: v.object({ id: v.number() }), json: z.toJSONSchema(zod) }

export default async function shop (app) {
  app.setValidatorCompiler(validatorCompiler).setSerializerCompiler(() => JSON.stringify)
  app.post('/none', { schema: null }, async () => 1)
  for (const [name, order] of Object.entries(orders)) {
    const response = { 201: order, 202: { content: { 'application/json': { schema: order } } } }
    const schema = { summary: 'Order', params: order, querystring: order, response }
    app.get('/' + name + '/:id', { schema }, async (request) => request.query)
  }
}`

test('validates with a library, and documents only JSON Schema', { skip: schemaLibraries.missing }, async (t) => {
  const folder = tempDir(t)
  symlinkSync(schemaLibraries.path('node_modules'), join(folder, 'node_modules'))
  writeFileSync(join(folder, 'shop.mjs'), plugin)
  const { url } = await startNodeProcess(t, { CHANGEWELL_PLUGINS: join(folder, 'shop.mjs') })
  const read = async (path: string): Promise<any> => (await fetch(url + path)).json()
  t.strictSame(await read('/zod/1?id=2'), { id: 2 })
  t.equal((await read('/zod/1?id=x')).status, 400)

  const { paths } = await read('/openapi.json')
  function describe (name: string) {
    const { summary, parameters, responses } = paths[`/${name}/{id}`].get
    return {
      summary,
      parameters: parameters.filter(({ name }: any) => name).map((each: any) => `${each.in} ${each.name}`),
      responses: [201, 202].map((status) => responses[status].content['application/json'].schema),
    }
  }
  for (const name of ['zod', 'joi', 'valibot']) {
    t.strictSame(describe(name), { summary: 'Order', parameters: ['path id'], responses: [{}, {}] }, name)
  }
  t.strictSame(describe('json').parameters, ['query id', 'path id'])
  t.strictSame(describe('json').responses[0].properties, { id: { type: 'number' } })
})
