/* Files with settings and credentials, as editors, Windows and web pages save them. */
import { X509Certificate } from 'node:crypto'
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import pino from 'pino'
import { test } from 'tap'
import { connectWith, endpointOf } from '../../cli/api/connection.ts'
import { readProfile } from '../../cli/api/profile.ts'
import { readPosition } from '../../cli/files/position-file.ts'
import { loadConfig } from '../../app/config-loader.ts'
import { AuthFiles } from '../../plugins/auth/files/auth-files.ts'
import { loadBundle } from '../../plugins/tls/bundle.ts'
import { passwordLine, tokenOf } from '../auth/files.ts'
import { authority, leaf } from '../support/certificates.ts'
import { tempDir } from '../support/temp-dir.ts'

type Form = (text: string) => string | Buffer

const forms: Record<string, Form> = {
  'a byte order mark': (text) => `\ufeff${text}`,
  'UTF-16': (text) => Buffer.from(`\ufeff${text.replaceAll('\n', '\r\n')}`, 'utf16le'),
  CR: (text) => text.replaceAll('\n', '\r'),
  indentation: (text) => text.replace(/^/gm, '  '),
}

test('files in other forms', async (t) => {
  const folder = tempDir(t)
  function write (name: string, content: string | Buffer): string {
    const path = join(folder, name)
    mkdirSync(dirname(path), { recursive: true })
    writeFileSync(path, content, { mode: 0o600 })
    return path
  }
  const access = {
    authHtpasswd: passwordLine('zoë', 'x') + passwordLine('ann', 'x'),
    authTokens: `# tokens\n${tokenOf('a')} jörg\n`,
    authPolicy: '{\n"identities": {"rené": {"read": ["acme"]}}\n}\n',
  }
  const warnings: string[] = []
  const logger = pino({ level: 'warn' }, { write: (line) => { warnings.push(JSON.parse(line).fault) } })
  async function identitiesOf (form: Form, texts: Partial<typeof access> = access): Promise<string[]> {
    const paths = Object.fromEntries(Object.entries(texts).map(([name, text]) => [name, write(name, form(text))]))
    const files = new AuthFiles({ authHtpasswd: '', authTokens: '', authPolicy: '', ...paths }, logger, () => {})
    await files.open(true)
    await files.close()
    return files.identities
  }
  const ca = authority('CA')
  const issued = leaf(ca)
  process.env.XDG_CONFIG_HOME = folder

  for (const [name, form] of Object.entries(forms)) {
    await t.test(`reads files with ${name}`, async (t) => {
      t.strictSame(await identitiesOf(form), ['ann', 'jörg', 'rené', 'zoë'])

      const file = (setting: string, text: string): { setting: string, path: string } => (
        { setting, path: write(setting, form(text)) })
      const pems = { cert: file('cert', issued.certificate), key: file('key', issued.key), ca: file('ca', ca.certificate) }
      t.strictSame((await loadBundle({ ...pems, usages: [], hasSharedCa: true })).faults, [])

      connectWith({ ca: pems.ca.path })
      const certificates = await (await endpointOf('https://localhost:9000', true)).certificates()
      t.equal(String(new X509Certificate(String(certificates.ca))), String(new X509Certificate(ca.certificate)))

      const profile = { url: 'https://localhost:9000', user: 'zoë:x' }
      write('changewell/saved.json', form(JSON.stringify(profile, null, 2)))
      t.strictSame(await readProfile('saved'), profile)

      const position = write('position', form('{"place":"acme","clusterId":"1","revision":5}\n'))
      t.equal((await readPosition(position, 'acme'))?.revision, 5)
    })
  }

  await t.test('warns about Latin-1 in the names of access files, but not in comments', async (t) => {
    const latin1: Form = (text) => Buffer.from(text, 'latin1')
    for (const [name, text] of Object.entries(access)) {
      await identitiesOf(latin1, { [name]: text })
      t.match(warnings.splice(0).join(), /:[12]: the line is not UTF-8 text/, name)
    }
    t.strictSame(await identitiesOf(latin1, { authTokens: `# für\n${tokenOf('a')} ann # büro\n` }), ['ann'])
    t.strictSame(warnings, [])
  })
})

test('rejects settings that Node.js has misread in an environment file', async (t) => {
  t.throws(() => loadConfig({ '\ufeffCHANGEWELL_AUTH_TOKENS': 'tokens' }), { message: /CHANGEWELL_AUTH_TOKENS: an invisible character/ })
  t.throws(() => loadConfig({ '  \nCHANGEWELL_PORT': '1' }), { message: /CHANGEWELL_PORT: an invisible character/ })
  t.throws(() => loadConfig({ CHANGEWELL_NODE_NAME: 'aCHANGEWELL_PORT=1' }), { message: /contains another setting/ })
})
