import { readdirSync } from 'node:fs'
import t from 'tap'
import { bearer, files, passwordLine, tokenOf } from '../../../test/auth/files.ts'
import { startNode } from '../../../test/support/node.ts'
import { tempDir } from '../../../test/support/temp-dir.ts'
import { connect } from '../src/index.ts'

const password = 'p@ss:$1/ü%41,#'
const policy = { identities: { app: { read: ['*'], write: ['*'], admin: true } } }
const { config, write } = files(t, { tokens: ['app'], users: [], policy })
write('passwords', passwordLine('app', password))
const node = await startNode(t, config)
await node.post('/tenants', { name: 'acme' }, bearer('app'))
await node.post('/tenants/acme/collections', { name: 'web' }, bearer('app'))
await node.put('/tenants/acme/collections/web/keys/workers', { data: 4 }, bearer('app'))

t.test('an option replaces all variables of its group', async (t) => {
  const cache = tempDir(t)
  const environment = { CHANGEWELL_URL: 'invalid', CHANGEWELL_TOKEN_FILE: 'missing', CHANGEWELL_USER: 'invalid', CHANGEWELL_CACHE: cache }
  const replica = await connect({ tenant: 'acme', url: node.url, token: tokenOf('app'), inherit: false, folder: false, environment })
  await replica.close()
  const { value, from } = replica.collection('web').entry('workers')!
  t.strictSame([value, from, readdirSync(cache)], [4, undefined, []])
})

t.test('a password can have any characters, and does not select the folder', async (t) => {
  const cache = tempDir(t)
  for (const url of [node.url, ` ${node.url.replace('//', '//old:secret@')}/`]) {
    const environment = { CHANGEWELL_URL: url, CHANGEWELL_USER: `app:${password}`, CHANGEWELL_CACHE: cache }
    const replica = await connect({ tenant: 'acme', waitForCurrentMs: 60_000, environment })
    t.equal(replica.status.state, 'current')
    await replica.close()
  }
  t.equal(readdirSync(cache).length, 1)
})
