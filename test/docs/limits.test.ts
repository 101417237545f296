import { test } from 'tap'
import { loadConfig } from '../../app/config-loader.ts'
import { validateCollectionName, validateKey, validateTag, validateTenantName } from '../../model/names.ts'
import {
  collectionNameLimits, keyLimits, tagLimits, tenantNameLimits, type Limits,
} from '../../plugins/http/limits.ts'
import fc from '../support/fast-check.ts'
import { keysPath, startNodeWithCollection } from '../support/node.ts'
import { routesOf, Schemas, type OpenApi, type Schema } from '../support/openapi.ts'

const config = loadConfig({})

const rules: Array<[what: string, limits: Limits, validate: (name: string) => string | null]> = [
  ['tenant names', tenantNameLimits, validateTenantName],
  ['collection names', collectionNameLimits, validateCollectionName],
  ['keys', keyLimits, (key) => validateKey(key, config.keyBytesMax)],
  ['tags', tagLimits, (tag) => validateTag(tag, config.tagBytesMax)],
]

/** Random ASCII text with characters and lengths that test the limits of the rules for names. */
const name = fc.array(fc.oneof(
  { weight: 5, arbitrary: fc.constantFrom('a', '0', '_', '.', '/', '\\', ' ', '\t', '\n', '\x7f') },
  { weight: 1, arbitrary: fc.constantFrom(1, 126, 127, 128, 129, 255, 256, 257).map((length) => 'x'.repeat(length)) }
), { maxLength: 40 }).map((parts) => parts.join(''))

for (const [what, limits, validate] of rules) {
  test(`the documented schema accepts exactly the valid ASCII ${what}`, async (t) => {
    const schemas = new Schemas({ components: {} } as OpenApi)
    const schema: Schema = { type: 'string', ...limits(config) }
    fc.assert(fc.property(name, (text) => (schemas.fault(schema, text) === null) === (validate(text) === null)), {
      numRuns: 5000, examples: [['.'], ['..'], ['...'], ['a/..'], ['a\n'], ['7'], ['7/7'], ['a/'.repeat(15) + 'a'], ['a/'.repeat(16) + 'a']],
    })
    t.pass()
  })
}

test('documents the limits that the node enforces', async (t) => {
  const client = await startNodeWithCollection(t, {
    keyBytesMax: 8,
    tagsMax: 2,
    tagBytesMax: 4,
    batchChangesMax: 3,
    pageChangesMax: 150,
    blockSecondsMax: 7,
    idempotencyKeyBytesMax: 5,
  })
  const { body: document } = await client.get('/openapi.json')
  const schemas = new Schemas(document)
  const operations = new Map(routesOf(document).map(({ operation }) => [operation.operationId, operation]))

  /** Checks that the document and the node agree on the value. */
  const check = (what: string, schema: Schema, value: unknown, isValid: boolean, status: number) => {
    const place = `${what}: ${JSON.stringify(value).slice(0, 100)}`
    t.equal(schemas.fault(schema, value) === null, isValid, `${place} in the document`)
    t.equal(status !== 400, isValid, `${place} on the node (${status})`)
  }
  const checkParameter = async (id: string, parameter: string, value: string | number, isValid: boolean) => {
    const { schema, in: place } = operations.get(id)!.parameters!.find((one) => one.name === parameter)!
    const header = place === 'header' ? { [parameter]: String(value) } : {}
    const key = place === 'path' ? encodeURIComponent(value) : 'k'
    const query = place === 'query' ? `?${parameter}=${value}` : ''
    const { status } = id === 'putKey'
      ? await client.put(`${keysPath}/${key}${query}`, { data: 1 }, header)
      : await client.get(`/changes${query}`, header)
    check(parameter, schema, value, isValid, status)
  }
  const checkBody = async (id: string, path: string, body: unknown, isValid: boolean) => {
    const { schema } = operations.get(id)!.requestBody!.content['application/json']!
    check(id, schema, body, isValid, (await client.post(path, body)).status)
  }

  for (const [parameter, valid, invalid] of [
    ['limit', [1, 150], [0, 151]],
    ['block', [0], [-1, 8]],
    ['since', ['0', 'now'], ['01', '-1', 'then', '9'.repeat(17)]],
  ] as const) {
    for (const value of valid) await checkParameter('listChanges', parameter, value, true)
    for (const value of invalid) await checkParameter('listChanges', parameter, value, false)
  }
  for (const [parameter, valid, invalid] of [
    ['key', ['12345678', '...'], ['123456789', 'a\n']],
    ['idempotency-key', ['12345'], ['123456', 'a b']],
    ['if-match', ['*', '"7"'], ['7', '"07"', '"1", "2"', '"9007199254740991"']],
    ['if-none-match', ['*'], ['"7"']],
  ] as const) {
    for (const value of valid) await checkParameter('putKey', parameter, value, true)
    for (const value of invalid) await checkParameter('putKey', parameter, value, false)
  }

  const place = { tenant: 'acme', collection: 'settings', key: 'k' }
  const changes: Array<[change: object, isValid: boolean]> = [
    [{ ...place, data: 1 }, true],
    [{ ...place, type: 'delete' }, true],
    [{}, true],
    [{ tags: ['1234', 'b'] }, true],
    [{ tags: ['a', 'b', 'c'] }, false],
    [{ tags: ['12345'] }, false],
    [{ tags: [''] }, false],
    [{ ...place, key: '123456789' }, false],
    [{ ...place, type: 'delete', data: 1 }, false],
    [{ type: 'delete', tenant: 'acme' }, false],
    [{ tenant: 'acme', key: 'k' }, false],
    [{ collection: 'settings' }, false],
    [{ colour: 'red' }, false],
  ]
  for (const [change, isValid] of changes) {
    await checkBody('createChanges', '/changes', change, isValid)
    await checkBody('createChanges', '/changes', { changes: [change] }, isValid)
    await checkBody('runTransaction', '/transactions', { compare: [], then: [change] }, isValid)
  }
  await checkBody('createChanges', '/changes', { changes: [{}, {}, {}] }, true)
  await checkBody('createChanges', '/changes', { changes: [{}, {}, {}, {}] }, false)
  await checkBody('createChanges', '/changes', { changes: [{}], data: 1 }, false)
  await checkBody('runTransaction', '/transactions', { then: [{}, {}, {}, {}] }, false)
  await checkBody('createTenant', '/tenants', { name: '_a' }, false)
  await checkBody('createCollection', '/tenants/acme/collections', { name: 'a//b' }, false)
})
