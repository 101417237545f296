import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test, type Test } from 'tap'
import { errors } from '../../app/errors.ts'
import { containing, matches } from '../support/matches.ts'
import { keysPath, startNode, startNodeWithCollection, type RequestHeaders, type TestNode } from '../support/node.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'
import { tokenOf } from '../auth/files.ts'
import { answerOf, operationsOf, routesOf, Schemas, type DescribedRoute, type OpenApi, type Schema } from '../support/openapi.ts'

function file (t: Test, text: string): string {
  const path = join(tempDir(t), 'file')
  writeFileSync(path, text)
  return path
}

async function read (t: Test): Promise<{ document: OpenApi, routes: DescribedRoute[] }> {
  const { body } = await (await startNode(t)).get('/openapi.json')
  return { document: body, routes: routesOf(body) }
}

test('is a valid OpenAPI 3.1 document without dangling references', async (t) => {
  const { document } = await read(t)
  t.equal(document.openapi, '3.1.0')
  matches(t, document.info, { title: 'Changewell', version: /^\d+\.\d+\.\d+/, license: { identifier: 'Apache-2.0' } })
  const text = JSON.stringify(document)
  for (const [, pointer = ''] of text.matchAll(/"\$ref":"([^"]*)"/g)) {
    const found = pointer.split('/').slice(1).reduce<any>((value, name) => value?.[name], document)
    t.type(found, 'object', pointer)
  }
  for (const [kind, components] of Object.entries(document.components)) {
    for (const name of Object.keys(components)) {
      // Operations refer to security schemes by name, and to other components by reference.
      const use = kind === 'securitySchemes' ? `{"${name}":[]}` : `"#/components/${kind}/${name}"`
      t.ok(text.includes(use), `${kind}/${name} is used`)
    }
  }
})

test('uses only valid JSON Schema 2020-12', async (t) => {
  const { document } = await read(t)
  const schemas = new Schemas(document)
  let count = 0
  const check = (value: unknown): void => {
    if (typeof value !== 'object' || value === null) return
    for (const [name, inner] of Object.entries(value)) {
      if (name === 'schema') {
        schemas.compile(inner as Schema)
        count++
      } else check(inner)
    }
  }
  check(document)
  t.ok(count > 100, `${count} schemas`)
})

const otherBodyTypes: Record<string, string[]> = {
  createChanges: ['application/json', 'application/x-ndjson'],
  patchKey: ['application/merge-patch+json', 'application/json-patch+json'],
  putKeyText: ['text/plain'],
}

/** The URL of these requests says everything. */
const withoutBody = ['shareCollection', 'renewLease']

test('documents the texts, parameters, responses and errors of every route', async (t) => {
  const { document, routes } = await read(t)
  const tags = document.tags.map(({ name }) => name)
  const ids = new Set<string>()
  for (const { method, path, operation } of routes) {
    const route = `${method} ${path}`
    const { operationId = '', summary = '', description: purpose = '', parameters = [], requestBody, responses } = operation
    t.match(operationId, /^[a-z]+([A-Z][a-z]+)*$/, `${route} has a camelCase operationId`)
    t.notOk(ids.has(operationId), `${route}: the operationId ${operationId} is unique`)
    ids.add(operationId)
    t.match(summary, /^[A-Z]\S*( \S+){1,5}$/, `${route} has a summary of 2 to 6 words`)
    t.match(purpose, /^[A-Z].*\.$/, `${route} has a description`)
    for (const parameter of parameters) t.match(parameter.description, /^[A-Z`].*\.$/, `${route}: ${parameter.name} is described`)
    t.equal(operation.tags?.length, 1, `${route} has one tag`)
    t.ok(tags.includes(operation.tags![0]!), `${route}: the tag ${operation.tags![0]} is described`)
    const inPath = parameters.filter((parameter) => parameter.in === 'path')
    t.strictSame(inPath.map(({ name }) => `{${name}}`), path.match(/\{\w+\}/g) ?? [], `${route}: path parameters`)
    t.ok(inPath.every(({ required }) => required), `${route}: path parameters are required`)
    t.notOk(parameters.some((parameter) => parameter.in !== 'path' && parameter.required), `${route}: other parameters are optional`)
    t.equal(new Set(parameters.map((parameter) => `${parameter.in} ${parameter.name}`)).size, parameters.length, `${route}: no parameter is duplicated`)
    const bodyTypes = otherBodyTypes[operationId] ?? ['application/json']
    if (requestBody !== undefined) t.strictSame(Object.keys(requestBody.content), bodyTypes, `${route}: media types of the body`)
    const hasBody = ['POST', 'PUT', 'PATCH'].includes(method) && !withoutBody.includes(operationId)
    t.equal(requestBody !== undefined, hasBody, `${route} has a request body only if its method is POST, PUT or PATCH`)
    for (const [status, { description, headers, content }] of Object.entries(responses)) {
      t.match(status, /^([1-5]\d\d|[45]XX)$/, `${route}: ${status}`)
      t.ok(description && description !== 'Default Response', `${route}: ${status} is described`)
      t.hasProps(headers ?? {}, ['Changewell-Revision', 'X-Request-Id'], `${route}: headers of ${status}`)
      const types = /^[45]/.test(status) ? ['application/problem+json'] : null
      if (types !== null) t.strictSame(Object.keys(content!), types, `${route}: ${status} is a problem`)
    }
    t.hasProps(responses, ['4XX', '5XX'], `${route} has an error response`)
    t.ok(Object.keys(responses).some((status) => status.startsWith('2')), `${route} has a success response`)
  }
})

test('has a valid example for every parameter, request body and response', async (t) => {
  const { document, routes } = await read(t)
  const schemas = new Schemas(document)
  const check = (schema: Schema, example: unknown, place: string): void => {
    t.not(example, undefined, `${place} has an example`)
    t.equal(schemas.fault(schema, example), null, `${place}: the example matches the schema`)
  }
  for (const { method, path, operation: { operationId, parameters = [], requestBody, responses } } of routes) {
    const route = `${method} ${path}`
    for (const { name, schema, example } of parameters) {
      check(schema, example ?? schema.examples?.[0] ?? schema.default, `${route}: ${name}`)
    }
    for (const [type, { schema, example }] of Object.entries(requestBody?.content ?? {})) {
      // This example is invalid on purpose, so that a request from Swagger UI never adds a member to the cluster.
      if (operationId === 'addMember') t.not(schemas.fault(schema, example), null, `${route}: the example is invalid`)
      else check(schema, example, `${route}: ${type}`)
    }
    for (const [status, { content = {} }] of Object.entries(responses)) {
      for (const [type, { schema, example }] of Object.entries(content)) check(schema, example, `${route}: ${status} ${type}`)
    }
  }
})

/** Sends a request with the values that Swagger UI fills in. */
async function sendExample (client: TestNode, { method, path, operation }: DescribedRoute) {
  const { parameters = [], requestBody } = operation
  const query = new URLSearchParams()
  const headers: RequestHeaders = {}
  let url = path
  for (const { name, in: place, example, schema } of parameters) {
    const value = example ?? schema.default
    if (value === undefined) continue
    if (place === 'path') url = url.replace(`{${name}}`, encodeURIComponent(String(value)))
    else if (place === 'query') query.set(name, String(value))
    else headers[name] = String(value)
  }
  const [type, content] = Object.entries(requestBody?.content ?? {})[0] ?? []
  if (type !== undefined) headers['content-type'] = type
  // Swagger UI runs in a browser.
  if (method === 'POST') headers.origin = client.url
  const body = content?.example
  return client.request(method as 'GET', query.size === 0 ? url : `${url}?${query}`, body, headers)
}

test('accepts the prefilled examples on an empty node', async (t) => {
  const client = await startNode(t)
  const routes = routesOf((await client.get('/openapi.json')).body)
  const steps = {
    createTenant: 201,
    createCollection: 201,
    putKey: 201,
    getKey: 200,
    patchKey: 200,
    putKeyText: 200,
    getKeyText: 200,
    listChanges: 200,
    deleteKey: 200,
  }
  for (const [id, status] of Object.entries(steps)) {
    const route = routes.find(({ operation }) => operation.operationId === id)!
    t.equal((await sendExample(client, route)).status, status, id)
  }
})

/**
 * Expected error status by operation. These examples must fail, because they would otherwise change existing data or
 * members. The examples of all other operations return 2xx.
 */
const harmless: Record<string, number> = {
  createTenant: 409,
  renameTenant: 404,
  deleteTenant: 404,
  createCollection: 409,
  deleteCollection: 404,
  shareCollection: 404,
  unshareCollection: 404,
  patchKey: 404,
  getKeyText: 404,
  getSchema: 404,
  getReceipt: 404,
  addMember: 400,
  getMember: 404,
  updateMember: 404,
  removeMember: 404,
  enableAuthentication: 403,
  createToken: 409,
  rotateToken: 409,
  revokeToken: 409,
  setRule: 409,
  deleteRule: 409,
  setIssuer: 409,
  refreshIssuer: 404,
  deleteIssuer: 409,
  startSignIn: 404,
  startDeviceSignIn: 404,
  finishSignIn: 404,
  endSignIn: 404,
  testHealthCheck: 400,
  logIn: 403,
  getLease: 404,
  renewLease: 404,
  revokeLease: 404,
  getProposal: 404,
  getProposalEffects: 404,
  eraseProposal: 404,
  getRollout: 404,
  approveProposal: 404,
  rejectProposal: 404,
  withdrawProposal: 404,
  renewProposal: 404,
  pauseRollout: 404,
  resumeRollout: 404,
  abortRollout: 404,
  finishRollout: 404,
  protectTenant: 404,
  unprotectTenant: 404,
  freezeTenant: 404,
  unfreezeTenant: 404,
  enforceRoles: 409,
}

test('keeps existing data and members when the prefilled examples are sent', async (t) => {
  const client = await startNode(t)
  await client.post('/tenants', { name: 'acme' })
  await client.post('/tenants', { name: 'acme/deployments' })
  for (const name of ['settings', 'empty']) await client.post('/tenants/acme/collections', { name })
  await client.put('/tenants/acme/collections/settings/keys/checkout', { data: { retries: 5 } })
  await client.put('/cluster/settings', {
    historyChanges: 500, electionMs: 2000, webhooks: [{ name: 'approval', url: 'https://hooks.example.com', tag: 'approved' }],
  })
  const state = async () => ({
    data: (await client.get('/snapshot')).text.split('\n').slice(1, -2),
    history: (await client.get('/changes')).body.changes,
    settings: (await client.get('/cluster/settings')).body,
    members: (await client.get('/cluster/members')).body.members.map(({ id, role, state }: Record<string, string>) => ({ id, role, state })),
    leader: (await client.get('/cluster')).body.leader,
    health: (await client.get('/health')).body.status,
  })
  const before = await state()
  for (const route of routesOf((await client.get('/openapi.json')).body)) {
    const { operationId = '', description } = route.operation
    const { status } = await sendExample(client, route)
    const expected = harmless[operationId]
    if (expected === undefined) t.ok(status >= 200 && status < 300, `${operationId}: ${status}`)
    else {
      t.equal(status, expected, operationId)
      t.match(description, containing(String(expected)), `${operationId} documents the status`)
    }
  }
  const { data, history, ...after } = await state()
  for (const line of before.data) t.ok(data.includes(line), `unchanged: ${line}`)
  t.strictSame(history.slice(0, before.history.length), before.history)
  t.strictSame(after, { settings: before.settings, members: before.members, leader: before.leader, health: 'up' })
})

test('lists every error code', async (t) => {
  const { document } = await read(t)
  const { properties } = document.components.schemas!.Problem as { properties: { code: { enum: string[] } } }
  t.strictSame(properties.code.enum, Object.keys(errors))
})

test('documents the media types of the feed', async (t) => {
  const { document } = await read(t)
  for (const path of ['/changes', '/tenants/{tenant}/changes']) {
    const { content } = document.paths[path]!.get!.responses[200]!
    t.strictSame(Object.keys(content!), ['application/json', 'text/event-stream', 'application/x-ndjson'])
  }
})

/** Standard HTTP headers, which the document omits. */
const ofHttp = new Set([
  'content-type', 'content-length', 'date', 'connection', 'keep-alive', 'transfer-encoding', 'vary', 'cache-control',
])

/** Only streams have these headers. */
const ofStreams = ['changewell-heartbeat-seconds', 'preference-applied', 'changewell-websocket', 'x-accel-buffering']

test('documents the headers of real responses', async (t) => {
  const client = await startNodeWithCollection(t, { snapshotsMax: 1 })
  const document: OpenApi = (await client.get('/openapi.json')).body
  const guarded = await startNode(t, { authTokens: file(t, `${tokenOf('ann')} ann\n`) })
  const seen = new Set<string>()
  const check = async (from: TestNode, method: 'GET' | 'PUT' | 'POST' | 'DELETE' | 'PATCH', url: string, status: number, pattern: string, body?: unknown, given?: RequestHeaders) => {
    const answer = await from.request(method, url, body, given)
    const what = `${method} ${url}: ${status}`
    t.equal(answer.status, status, what)
    const operation = document.paths[pattern]![method === 'PATCH' ? 'get' : method.toLowerCase()]!
    const described = Object.keys(answerOf(operation, status)?.headers ?? {}).map((name) => name.toLowerCase())
    const real = Object.keys(answer.headers).filter((name) => !ofHttp.has(name))
    for (const name of real) t.ok(described.includes(name), `${what}: ${name} is described`)
    const absent = given?.prefer === 'until-end' ? ['link'] : [...ofStreams]
    if (!url.includes('inherit=true')) absent.push('changewell-inherit')
    if (status < 400) t.strictSame(real.sort(), described.filter((name) => !absent.includes(name)).sort(), what)
    else for (const name of real) seen.add(name)
  }
  const keyPattern = '/tenants/{tenant}/collections/{collection}/keys/{key}'
  const key = `${keysPath}/k`
  await check(client, 'POST', '/tenants', 201, '/tenants', { name: 'initech' })
  await check(client, 'POST', '/tenants/initech/collections', 201, '/tenants/{tenant}/collections', { name: 'c' })
  await check(client, 'PUT', key, 201, keyPattern, { data: 1 })
  await check(client, 'PUT', key, 200, keyPattern, { data: 2 })
  await check(client, 'GET', key, 200, keyPattern)
  await check(client, 'GET', `${key}?inherit=true`, 200, keyPattern)
  await check(client, 'GET', key, 304, keyPattern, undefined, { 'if-none-match': '*' })
  await check(client, 'DELETE', key, 200, keyPattern)
  await check(client, 'POST', '/changes', 201, '/changes', { data: 1 })
  for (const [url, pattern] of [
    ['/changes', '/changes'], ['/tenants/acme/changes', '/tenants/{tenant}/changes'], ['/changes/1', '/changes/{revision}'],
    ['/tenants', '/tenants'], [keysPath, '/tenants/{tenant}/collections/{collection}/keys'], ['/snapshot', '/snapshot'],
    ['/tenants/acme/changes?inherit=true', '/tenants/{tenant}/changes'], ['/snapshot?tenant=acme&inherit=true', '/snapshot'],
    ['/cluster', '/cluster'], ['/livez', '/livez'], ['/metrics', '/metrics'],
  ] as const) await check(client, 'GET', url, 200, pattern)
  await check(client, 'GET', '/changes', 200, '/changes', undefined, { accept: 'text/event-stream', prefer: 'until-end' })
  await check(client, 'GET', '/changes?limit=x', 400, '/changes')
  await check(client, 'POST', '/changes', 415, '/changes', '{}', { 'content-type': 'text/xml' })
  await check(client, 'PATCH', '/changes', 405, '/changes')
  await check(client, 'GET', '/changes?since=999', 409, '/changes')
  await check(client, 'PUT', '/cluster/settings', 200, '/cluster/settings', { historyChanges: 1 })
  await waitFor(async () => (await client.get('/changes?since=0')).status === 410, 'the history to be trimmed')
  await check(client, 'GET', '/changes?since=0', 410, '/changes')
  await client.put('/health', { up: false })
  await check(client, 'GET', '/readyz', 503, '/readyz')
  await check(guarded, 'GET', '/changes', 401, '/changes')
  for (const name of Object.keys(document.components.headers!)) t.ok(seen.has(name.toLowerCase()), `${name} was received`)
})

test('documents authentication, and the routes that need no credentials', async (t) => {
  const { document } = await read(t)
  t.strictSame(document.security, [{}, { basic: [] }, { bearer: [] }])
  t.strictSame(document.paths['/livez']!.get!.security, [])
  t.equal(document.paths['/changes']!.get!.security, undefined)
})

test('documents every method of a path except HEAD', async (t) => {
  const client = await startNode(t)
  const { body: document } = await client.get('/openapi.json')
  for (const [path, operations] of Object.entries((document as OpenApi).paths)) {
    const described = operationsOf(operations).map(([method]) => method.toUpperCase())
    const { headers } = await client.request('OPTIONS', path.replaceAll(/[{}]/g, ''))
    const allowed = String(headers.allow).split(', ').filter((method) => method !== 'HEAD')
    t.strictSame(allowed.sort(), described.sort(), path)
  }
})
