import { test } from 'tap'
import fc from '../support/fast-check.ts'
import { startNode } from '../support/node.ts'
import { tempDir } from '../support/temp-dir.ts'
import { Schemas } from '../support/openapi.ts'
import { verifyDataDir } from '../support/database/verify.ts'
import { checkAnswer } from './check.ts'
import { requestsOf } from './requests.ts'
import { limits, stock } from './stock.ts'

/** FUZZ_RUNS sets the number of requests. */
const numRuns = Number(process.env.FUZZ_RUNS ?? 400)

test('responds to malformed requests as documented, without internal errors', async (t) => {
  const dataDir = tempDir(t)
  const client = await startNode(t, { ...limits, dataDir })
  const { body: document } = await client.get('/openapi.json')
  const schemas = new Schemas(document)
  const statuses: Record<string, number> = {}
  const many = fc.array(requestsOf(document), { minLength: 10, maxLength: 20 })
  await fc.assert(fc.asyncProperty(many, async (requests) => {
    await stock(client)
    for (const { route, method, url, headers, body } of requests) {
      const payload = body === null ? {} : { payload: body }
      const answer = await client.app.inject({ method: method as 'GET', url, headers, ...payload })
      const { statusCode: status, payload: text } = answer
      const isJson = /[/+]json(;|$)/.test(String(answer.headers['content-type'])) && text !== ''
      const seen = { status, headers: answer.headers, text, body: isJson ? JSON.parse(text) : text }
      // Unlike a node, `inject` resolves dots in the path.
      const path = new URL(`http://localhost${url}`).pathname
      checkAnswer(schemas, route, { method, path }, seen)
      statuses[status] = (statuses[status] ?? 0) + 1
    }
  }), { numRuns })
  t.comment(JSON.stringify(statuses))
  for (const status of [200, 201, 304, 400, 404, 405, 409, 412, 415]) t.ok(statuses[status]! > 0, `some responses have status ${status}`)
  t.equal((await client.get('/livez')).status, 200)
  t.equal((await client.post('/changes', { data: 'still here' })).status, 201)
  const revision = await client.revision()
  await client.app.close()
  t.equal((await verifyDataDir(dataDir)).revision, revision, 'the database is intact')
})
