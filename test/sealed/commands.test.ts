import { createPrivateKey, createPublicKey, generateKeyPairSync } from 'node:crypto'
import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { readPrivateKey, readRecipientsFile } from '../../cli/sealing/key-files.ts'
import { unseal } from '../../model/sealed/cipher.ts'
import { shownValue } from '../../model/sealed/format.ts'
import { runWithInput, type CommandResult } from '../app/command.ts'
import { production, Site } from '../delivery/setup.ts'
import { matches } from '../support/matches.ts'
import { filesWith, newRecipient } from './keys.ts'

const site = await Site.start(t)
const { node, run } = site
const at = (name: string): string => join(site.folder, name)
const config = 'acme/production/config'
const billing = ['--unseal', at('billing.key')]

function file (name: string, content: string | Buffer): string {
  writeFileSync(at(name), content)
  return at(name)
}

const pipe = (input: string, args: string[]): Promise<CommandResult> => (
  runWithInput(t, file('input', input), args, { CHANGEWELL_URL: node.url }))
const stored = async (key: string): Promise<string> => (
  JSON.stringify((await node.get(`${production}/collections/config/keys/${key}`)).body.data))
const opened = async (key: string, keyFile = 'billing.key'): Promise<unknown> => (
  JSON.parse(await unseal(await stored(key), { collection: 'config', key }, [await readPrivateKey(at(keyFile))])))

t.test('creates a private key that only its owner can read, and never replaces one', async (t) => {
  t.match((await pipe('hunter2', ['put', config, 'A', '--seal'])).stderr, /has no recipients/)
  const create = (name: string): Promise<CommandResult> => run(['recipients', 'create', 'acme/production', 'billing', '--private-key-file', at(name)])
  matches(t, await create('billing.key'), { code: 0, stdout: /^billing\tacme\/production\t[\w-]{43}\n$/ })
  t.equal(statSync(at('billing.key')).mode & 0o777, 0o600)
  matches(t, await create('billing.key'), { code: 1, stderr: /already exists/ })
  matches(t, await create('second.key'), { code: 1, stderr: /has another key/ })
  t.notOk(existsSync(at('second.key')))
  t.notOk(node.app.database.access.isEnabled, 'authentication stays off')
})

t.test('seals standard input, and refuses an argument or an empty secret', async (t) => {
  matches(t, await pipe('hunter2\n', ['put', config, 'DB_PASSWORD', '--seal', '-']), { code: 0, stderr: '' })
  t.equal((await run(['get', config, 'DB_PASSWORD', '--raw', ...billing])).stdout, 'hunter2')
  t.equal((await run(['get', config, 'DB_PASSWORD'])).stdout, `${await stored('DB_PASSWORD')}\n`)
  await pipe('two\nlines\n', ['put', config, 'PEM', '--seal'])
  t.equal(await opened('PEM'), 'two\nlines\n')
  const revision = await node.revision()
  matches(t, await run(['put', config, 'A', '--seal', 'hunter2']), { code: 2, stderr: /^(?!.*hunter2).*must not be an argument/ })
  matches(t, await pipe('\n', ['put', config, 'A', '--seal']), { code: 2, stderr: /is empty/ })
  matches(t, await run(['patch', config, 'DB_PASSWORD', '{"password":"hunter2"}']), { code: 1, stderr: /is sealed/ })
  t.equal(await node.revision(), revision)
})

t.test('imports secrets again without a surprise', async (t) => {
  const env = file('app.env', 'PORT=80\nAPI_TOKEN=hunter2\n')
  const importing = (...args: string[]): Promise<CommandResult> => run(['import', env, config, ...args])
  matches(t, await importing('--seal', '*_token'), { code: 2, stderr: /no key matches/ })
  matches(t, await importing('--seal', '*_TOKEN'), { stdout: /^2 added/, stderr: '' })
  matches(t, await importing('--seal', '*_TOKEN', ...billing), { stdout: /0 changed, 0 deleted, 2 unchanged/, stderr: '' })
  matches(t, await importing('--seal', '*_TOKEN'), { stdout: /1 changed/, stderr: /count as changed.*API_TOKEN/ })
  matches(t, await importing(), { code: 1, stderr: /written, because plain text replaces .*: \S+\/API_TOKEN\./ })
  file('app.env', 'API_TOKEN=hunter3\n')
  await importing('--seal', '*_TOKEN', ...billing)
  t.equal(await opened('API_TOKEN'), 'hunter3')
})

t.test('warns about a secret that the patterns have missed', async (t) => {
  const env = file('mixed.env', 'A_PASSWORD=a\nb_password=b\n')
  const { stderr } = await run(['import', env, config, '--seal', '*_PASSWORD', '--dry-run'])
  t.match(stderr, /match no --seal, and stay plain text: b_password\./)
  t.match(stderr, /b_password: "<hidden>"\n/)
  t.match((await run(['put', config, 'b_password', '"b"', '--dry-run'])).stdout, /b_password: "<hidden>"\n/)
})

t.test('exports opened values to a private file', async (t) => {
  await run(['export', config, at('opened.json'), ...billing])
  matches(t, JSON.parse(readFileSync(at('opened.json'), 'utf8')), { DB_PASSWORD: 'hunter2', PORT: '80' })
  t.equal(statSync(at('opened.json')).mode & 0o777, 0o600)
})

t.test('keeps sealed values in the folder of apply, and warns about those that cannot be opened', async (t) => {
  await run(['export', 'acme', at('tree'), '--tree'])
  const yaml = readFileSync(at('tree/production/config.yaml'), 'utf8')
  const other = file('other.pub', JSON.stringify(newRecipient('').publicKey))
  const { stdout: foreign } = await pipe('hunter2', ['seal', config, 'FOREIGN', '--recipients', other])
  file('tree/production/config.yaml', `${yaml}FOREIGN: ${foreign}MOVED: ${await stored('DB_PASSWORD')}\n`)
  const { stdout, stderr } = await run(['apply', at('tree'), 'acme', '--dry-run'])
  t.strictSame(stdout.match(/^[+~-] .*/gm), [`+ ${config}/FOREIGN: sealed for other`, `+ ${config}/MOVED: sealed for billing`])
  t.match(stderr, /sealed for another collection or key.*MOVED.*\n.*no recipient of their tenant can open.*FOREIGN/)
})

t.test('refuses files with plain text for a sealed key or a field that matches --seal', async (t) => {
  file('tree/production/config.yaml', 'DB_PASSWORD: hunter2\n')
  matches(t, await run(['apply', at('tree'), 'acme']), { code: 1, stdout: '', stderr: /replaces these sealed values: \S+DB_PASSWORD/ })
  await node.post('/tenants', { name: 'acme/production/canary', ring: true })
  matches(t, await run(['import', at('opened.json'), 'acme/production/canary/config']), { code: 1, stderr: /DB_PASSWORD \(inherited from acme\/production\)/ })
  const nested = file('nested.yaml', 'password: hunter2\ndb: [{ password: hunter2 }]\n')
  matches(t, await run(['import', nested, config, '--seal', '*password']), { code: 2, stderr: /matches a field inside "db"/ })
})

t.test('does not deliver the ciphertext of a sealed value inside another value', async (t) => {
  t.match((await run(['put', config, 'db', `{"password":${await stored('DB_PASSWORD')}}`])).stderr, /which no reader opens/)
  const refusal = { code: 1, stderr: /"db": only a part of its value is sealed/ }
  matches(t, await run(['get', config, 'db', ...billing]), refusal)
  matches(t, await run(['sync', config, at('nested.json'), '--once', ...billing]), refusal)
  matches(t, await run(['run', config, '--once', ...billing, '--', 'sh', '-c', ':']), refusal)
  await site.write({ db: undefined })
})

t.test('seals values again for the current recipients, all or none', async (t) => {
  const pair = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  const offline = ['--unseal', file('offline.pem', pair.privateKey.export({ type: 'sec1', format: 'pem' }))]
  const publicKey = file('offline.pub', pair.publicKey.export({ type: 'spki', format: 'pem' }))
  t.match((await run(['recipients', 'add', 'acme', 'offline', '--public-key-file', publicKey])).stderr, /changewell reseal acme/)
  const revision = await node.revision()
  matches(t, await run(['reseal', 'acme', ...offline]), { code: 1, stderr: /nothing was written.*not for this private key/s })
  t.match((await run(['reseal', 'acme', ...billing])).stdout, /Sealed 3 values again/)
  t.match((await run(['reseal', 'acme', ...billing])).stdout, /^Nothing was written\. 3 sealed values/)
  t.equal(await node.revision(), revision + 3)
  t.equal(shownValue(await stored('DB_PASSWORD')), 'sealed for offline, billing')
  t.match((await run(['recipients', 'rm', 'acme/production', 'billing'])).stderr, /still opens/)
  await run(['reseal', config, ...offline])
  t.equal(await opened('DB_PASSWORD', 'offline.pem'), 'hunter2')
  await t.rejects(opened('DB_PASSWORD'), /not for this private key/)
  t.match((await run(['history', config, 'DB_PASSWORD'])).stdout, /sealed for offline, billing → sealed for offline\n/)
})

t.test('reads key files as editors save them, and quotes no damaged one', async (t) => {
  const { privateKey, publicKey } = newRecipient('')
  const key = createPrivateKey({ key: { ...privateKey }, format: 'jwk' })
  const pem = key.export({ type: 'pkcs8', format: 'pem' }).toString()
  const json = JSON.stringify(privateKey, null, 2)
  for (const content of [`\ufeff${json}`, Buffer.from(`\ufeff${json}`, 'utf16le'), pem.replaceAll('\n', '\r\n'), pem.replace(/^/gm, '  ')]) {
    t.strictSame(await readPrivateKey(file('key', content)), privateKey)
  }
  const faults: Array<[string | Buffer, RegExp]> = [
    [json.slice(0, -3), /key is not valid JSON\. Copy the file again\.$/],
    [JSON.stringify({ ...privateKey, d: newRecipient('').privateKey.d }), /is damaged|no valid key|contains a public key/],
    [createPublicKey(key).export({ type: 'spki', format: 'pem' }), /contains a public key/],
    [key.export({ type: 'pkcs8', format: 'pem', cipher: 'aes-256-cbc', passphrase: 'word' }), /has a passphrase/],
    [generateKeyPairSync('ed25519').privateKey.export({ type: 'pkcs8', format: 'pem' }), /not on the curve P-256/],
    ['', /is empty/], ['text', /contains no valid key/],
  ]
  for (const [content, error] of faults) await t.rejects(readPrivateKey(file('key', content)), error)
  const list = { recipients: [{ name: 'billing', publicKey }] }
  t.strictSame(await readRecipientsFile(file('list.json', JSON.stringify(list))), list.recipients)
})

t.test('has left no plain text on the disk of the node', async (t) => {
  t.ok(filesWith(node.app.config.dataDir, '$sealed').length > 0)
  t.strictSame(filesWith(node.app.config.dataDir, 'hunter'), [])
})
