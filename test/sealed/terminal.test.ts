import t from 'tap'
import { unseal } from '../../model/sealed/cipher.ts'
import { runInTerminal } from '../app/terminal.ts'
import { run } from '../app/command.ts'
import { keysPath, startNodeWithCollection } from '../support/node.ts'
import { newRecipient } from './keys.ts'

const node = await startNodeWithCollection(t)
const { publicKey, privateKey } = newRecipient('billing')
await node.put('/tenants/acme/recipients/billing', { publicKey })
const settings = { CHANGEWELL_URL: node.url }
const shown = async (...args: string[]): Promise<string> => (await runInTerminal(t, args, [], settings)).output

t.test('reads a secret from a hidden prompt', async (t) => {
  const { output } = await runInTerminal(t, ['put', 'acme/settings', 'db', '--seal'], [['hidden', 'hunter2\r']], settings)
  t.notMatch(output, /hunter2/)
  const sealed = JSON.stringify((await node.get(`${keysPath}/db`)).body.data)
  t.equal(await unseal(sealed, { collection: 'settings', key: 'db' }, [privateKey]), '"hunter2"')
})

t.test('reads all lines of a paste, and leaves none for the shell', async (t) => {
  const lines = '-----BEGIN EXAMPLE-----\rbWlkZGxl\r-----END EXAMPLE-----\r'
  const cases: Array<[keys: string, value: string]> = [
    [lines, lines.replaceAll('\r', '\n')],
    [`\x1b[200~${lines}\x1b[201~\r`, lines.replaceAll('\r', '\n')],
    ['\x1b[200~one\r\n\r\n\ttwo\x1b[201~\r', 'one\n\n\ttwo'],
    ['\x1b[200~one\r\x1b[201~\r', 'one'],
    ['wrong\x15pä🔑\x7f\x1b[Ass\r', 'päss'],
    // More than one read of a terminal returns.
    ['line\r'.repeat(3000), 'line\n'.repeat(3000)],
  ]
  for (const [keys, value] of cases) {
    const args = ['put', 'acme/settings', 'pasted', '--seal', '&& echo next && read rest && echo "rest: $rest."']
    const { output, raw } = await runInTerminal(t, args, [['hidden', keys], ['next', 'typed\r']], settings)
    const sealed = JSON.stringify((await node.get(`${keysPath}/pasted`)).body.data)
    t.equal(JSON.parse(await unseal(sealed, { collection: 'settings', key: 'pasted' }, [privateKey])), value)
    t.match(output, /^Value.*: \r\n(The value has \S+ lines\.\r\n)?revision \d+\s+next\s+typed\s+rest: typed\.\s+$/)
    t.equal(raw.includes('?2004l'), raw.includes('?2004h'))
  }
})

t.test('writes nothing after Ctrl-C at the prompt', async (t) => {
  const { code } = await runInTerminal(t, ['put', 'acme/settings', 'canceled', '--seal'], [['hidden', 'abc\x03']], settings)
  t.strictSame([code, (await node.get(`${keysPath}/canceled`)).status], [1, 404])
})

t.test('shows the recipients instead of the ciphertext', async (t) => {
  for (const args of [['get', 'acme/settings', 'db'], ['ls', 'acme/settings'], ['find', 'db', 'acme'], ['history', 'acme']]) {
    const output = await shown(...args)
    t.match(output, /sealed for billing/, args.join(' '))
    t.notMatch(output, /\$sealed/, args.join(' '))
  }
})

t.test('warns about a secret in plain text only on a terminal', async (t) => {
  const args = ['put', 'acme/settings', 'API_TOKEN', '--text', 'abc']
  t.match(await shown(...args), /look like secrets.*API_TOKEN.*\r\nrevision/)
  t.equal((await run(t, args, settings)).stderr, '')
})

t.test('asks before plain text replaces a sealed value', async (t) => {
  const stored = async () => (await node.get(`${keysPath}/db`)).body.data
  const put = (answer: string) => runInTerminal(t, ['put', 'acme/settings', 'db', '--text', 'abc'], [['[y/N] ', answer]], settings)
  const data = await stored()
  t.equal((await put('\r')).code, 1)
  t.strictSame(await stored(), data)
  await put('y\r')
  t.equal(await stored(), 'abc')
  await node.put(`${keysPath}/db`, { data })
})

t.test('shows the author and the time of a sealed value', async (t) => {
  const { data } = (await node.get(`${keysPath}/db`)).body
  const { secret } = (await node.post('/auth/enable', {})).body
  await node.put(`${keysPath}/db`, { data }, { authorization: `Bearer ${secret}` })
  Object.assign(settings, { CHANGEWELL_TOKEN: secret })
  t.match(await shown('get', 'acme/settings', 'db'), /^sealed for billing \(by token:admin, \d{4}-.*\)/)
  t.match(await shown('ls', 'acme/settings'), / token:admin +sealed for billing/)
})
