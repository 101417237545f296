import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import t from 'tap'
import { accessFiles, checkout, postTo, put } from '../../api/incident.ts'
import { bearer, tokenOf } from '../../auth/files.ts'
import { program } from '../../support/build.ts'
import { matches } from '../../support/matches.ts'
import { startNode } from '../../support/node.ts'
import { run } from '../command.ts'
import { runInTerminal } from '../terminal.ts'

const node = await startNode(t, accessFiles(t))
const post = postTo(node.url)
const write = async (...changes: object[]): Promise<number> => (await post('/imports', { changes })).revision
const odd = "-it's $(odd)"
await write(
  ...['acme', 'acme/production', checkout].map((tenant) => ({ type: 'tenant-create', tenant })),
  ...['acme', checkout].map((tenant) => ({ type: 'collection-create', tenant, collection: 'env' })),
  { type: 'collection-update', tenant: 'acme', collection: 'env', shared: true })
await write(put(checkout, odd, 1))
await write(put(checkout, odd, 2))
await write(put(checkout, odd, 3))
const inherited = await write(put('acme', 'SHARED', 1))
await post('/changes', { changes: [put(checkout, 'BOTH', 1), { tenant: 'acme', data: 'event' }] })
await post('/changes', { tenant: checkout, data: 'event' })
await write(put(checkout, 'A', 1), put(checkout, 'B', 1))

async function values (): Promise<object> {
  const { body } = await node.get(`/tenants/${encodeURIComponent(checkout)}/collections/env/keys?inherit=true`, bearer('ann'))
  return Object.fromEntries(body.keys.map(({ key, data }: any) => [key, data]))
}

/** The environment has no URL, so the command must have it. */
function paste (user: string, command: string) {
  return promisify(execFile)('sh', ['-c', `changewell () { "${process.execPath}" "${program()}" "$@"; }; ${command}`],
    { env: { PATH: process.env.PATH, CHANGEWELL_TOKEN: tokenOf(user) } })
}

async function hintsOf (user: string): Promise<string[]> {
  const { output } = await runInTerminal(t, ['history', checkout, '--url', node.url], [], { CHANGEWELL_TOKEN: tokenOf(user) })
  t.notMatch(output, '(undo:')
  return output.split('\r\n').filter((line) => line.startsWith('To '))
}

const commandOf = (hint: string): string => /[Rr]un: (.*)/.exec(hint)![1]!

t.test('gives no hint to a caller who cannot write, and none for the writes of others', async (t) => {
  t.strictSame(await hintsOf('bob'), [])
  t.strictSame((await hintsOf('ann')).slice(1, 3).map((hint) => hint.split(', run')[0]),
    ['To undo this, and 1 more change of the same write', 'To undo this'])
  const { stdout } = await run(t, ['history', checkout, '--since', '1h', '--url', node.url, '--token', tokenOf('ann')])
  t.match(stdout, /revision/)
  t.notMatch(stdout, /run:/)
})

t.test('says who can undo an inherited change, and which tenant shares a collection', async (t) => {
  const { output } = await runInTerminal(t, ['history', checkout, '--url', node.url], [], { CHANGEWELL_TOKEN: tokenOf('team') })
  t.match(output, `inherited from acme\r\nA person with write access to acme can undo this: changewell undo ${inherited}\r\n`)
  t.match(output, '~ acme/env/: child tenants now inherit its keys\r\n')
})

t.test('prints commands that do what they say', async (t) => {
  const rest = { BOTH: 1, SHARED: 1 }
  const states = []
  for (const hint of await hintsOf('team')) {
    await paste('team', commandOf(hint))
    states.push([hint.split(',')[0], await values()])
  }
  t.strictSame(states, [
    ['To undo this', { ...rest, [odd]: 3 }],
    [`To undo the part in ${checkout}`, { SHARED: 1, [odd]: 3 }],
    ['To undo this', { SHARED: 1, [odd]: 2 }],
    ['To return to the value before this', { SHARED: 1, [odd]: 1 }],
    ['To return to the value before this', { SHARED: 1 }],
  ])
})

t.test('leads from an inherited key to a history that the caller can read', async (t) => {
  for (const [user, stdout] of Object.entries({ team: /SHARED: 1\n {4}inherited from acme/, ann: /\tann\t\t1\n$/ })) {
    const { stderr } = await run(t, ['history', `${checkout}/env`, 'SHARED', '--url', node.url], { CHANGEWELL_TOKEN: tokenOf(user) })
    matches(t, await paste(user, commandOf(stderr)), { stdout })
  }
})
