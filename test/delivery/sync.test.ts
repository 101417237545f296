import { spawn } from 'node:child_process'
import { once } from 'node:events'
import {
  chmodSync, existsSync, lstatSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { test } from 'tap'
import { files, tokenOf } from '../auth/files.ts'
import { containing, matches } from '../support/matches.ts'
import { waitFor } from '../support/wait-for.ts'
import { production, Site } from './setup.ts'

const config = 'acme/production/config'
const read = (...path: string[]): string => readFileSync(join(...path), 'utf8')
const visible = (folder: string): string[] => readdirSync(folder).filter((name) => !name.startsWith('..')).sort()

test('writes the same file as an export in each format, with the effective values', async (t) => {
  // Each export is a snapshot.
  const site = await Site.start(t, { snapshotsMax: 10 })
  await site.write({ HOST: 'default', PORT: '80' }, 'acme')
  await site.write({ HOST: 'grün "db"' })
  await Promise.all(['json', 'yaml', 'toml', 'env', 'properties'].map(async (format) => {
    const [synced, exported] = [join(site.folder, 'new', `a.${format}`), join(site.folder, `b.${format}`)]
    matches(t, await site.run(['sync', config, synced, '--once']), { code: 0, stderr: '' })
    matches(t, await site.run(['export', config, exported]), { code: 0 })
    t.equal(read(synced), read(exported))
  }))
  t.strictSame(JSON.parse(read(site.folder, 'new/a.json')), { HOST: 'grün "db"', PORT: '80' })
  t.strictSame(await site.consumers(), [], 'leaves no consumer behind')
})

test('keeps a folder equal, and leaves the files of other programs alone', async (t) => {
  const site = await Site.start(t)
  const [folder, log] = [join(site.folder, 'conf.d'), join(site.folder, 'log')]
  mkdirSync(join(folder, 'sub'), { recursive: true })
  for (const name of ['other.conf', 'sub/other.conf', 'a.conf', 'taken.conf']) writeFileSync(join(folder, name), 'other')
  chmodSync(join(folder, 'a.conf'), 0o640)
  let revision = await site.write({ 'a.conf': 'one', 'sub/b.yaml': 'b: 1', 'deep/er/c': { n: 1 }, '../../up': 'text' })
  const check = `if grep -s bad ${folder}/*.conf; then exit 3; fi`
  site.start(['sync', config, folder, '--check', check, '--exec', `cat ${folder}/a.conf >> ${log}`, '--name', 'web'])
  matches(t, await site.settled(revision), { name: 'web', state: 'current', collections: ['config'] })
  t.strictSame(visible(folder), ['%2E.', 'a.conf', 'deep', 'other.conf', 'sub', 'taken.conf'])
  t.strictSame(['a.conf', 'sub/b.yaml', 'deep/er/c.json'].map((name) => read(folder, name)), ['one', 'b: 1', '{\n  "n": 1\n}\n'])

  revision = await site.write({ 'a.conf': 'bad', 'new.conf': 'x', 'taken.conf': 'x', 'sub/b.yaml': undefined })
  matches(t, await site.settled(revision), { state: 'rejected', rejected: { revision, reason: containing('--check failed (exit code 3): ') } })
  t.strictSame(['a.conf', 'sub/b.yaml', 'taken.conf'].map((name) => read(folder, name)), ['one', 'b: 1', 'other'])
  t.strictSame([existsSync(join(folder, 'new.conf')), lstatSync(join(folder, 'taken.conf')).isFile()], [false, true])

  revision = await site.write({ 'a.conf': 'two', 'taken.conf': undefined, 'deep/er/c': undefined, '../../up': undefined })
  matches(t, await site.settled(revision), { state: 'current' })
  t.strictSame([visible(folder), visible(join(folder, 'sub'))], [['a.conf', 'new.conf', 'other.conf', 'sub', 'taken.conf'], ['other.conf']])
  t.equal(statSync(join(folder, 'a.conf')).mode & 0o777, 0o640)

  await site.settled(await site.write({ 'a.conf': 'two' }))
  await site.node.post(`${production}/collections`, { name: 'second' })
  matches(t, await site.run(['sync', 'acme/production/second', folder, '--once']), { code: 1, stderr: containing('files of the collection config') })
  rmSync(folder, { recursive: true })
  await waitFor(() => read(log) === 'onetwotwo', 'the repair of the deleted folder')
  matches(t, await site.settled(await site.write({ 'a.conf': 'three' })), { state: 'current' })
  await site.node.delete('/tenants/acme/collections/config')
  await site.node.delete(`${production}/collections/config?recursive=true`)
  matches(t, await site.settled(await site.node.revision()), { rejected: { reason: containing('the collection does not exist') } })
  t.equal(read(folder, 'a.conf'), 'three')
  t.equal(read(log), 'onetwotwothree', 'runs the script once for each change of a file')
})

test('never shows half a write to a reader of a folder or a file', async (t) => {
  const site = await Site.start(t)
  const [folder, file] = [join(site.folder, 'out'), join(site.folder, 'out.json')]
  const keys = Array.from({ length: 10 }, (_, at) => `k${at}`)
  const write = (number: number) => site.write(Object.fromEntries(keys.map((key) => [key, `${number}`.padEnd(20_000)])))
  await write(0)
  const commands = [folder, file].map((path) => site.start(['sync', config, path]))
  for (const command of commands) await command.waitForOutput(/Wrote/)
  const reader = spawn(process.execPath, ['-e', `
    const { readFileSync } = require('node:fs')
    const seen = new Set()
    for (let last = 0, inFile = []; last < 12 || inFile[0] < 12;) {
      for (const key of ${JSON.stringify([...keys, ...keys.toReversed()])}) {
        const text = readFileSync('${folder}/' + key, 'utf8')
        if (text.length !== 20000 || Number(text) < last) throw new Error(key + ' is incomplete or older')
        seen.add(last = Number(text))
      }
      inFile = Object.values(JSON.parse(readFileSync('${file}', 'utf8'))).map(Number)
      if (new Set(inFile).size !== 1) throw new Error('mixed values')
    }
    console.log(seen.size > 1)`])
  t.teardown(() => reader.kill('SIGKILL'))
  const result = Promise.all([text(reader.stdout), text(reader.stderr), once(reader, 'close')])
  for (let number = 1; number <= 12; number++) await commands[0]!.waitForOutput(new RegExp(`revision ${await write(number)} `))
  t.strictSame(await result, ['true\n', '', [0, null]])
})

for (const [name, inside] of [['out', 'k'], ['out.env', '']] as const) {
  test(`returns to the last good ${name} after a signal or a kill during the check`, async (t) => {
    const site = await Site.start(t)
    const [path, mark] = [join(site.folder, name), join(site.folder, 'mark')]
    const isGood = (): boolean => read(path, inside).includes('good')
    await site.write({ k: 'good' })
    await site.run(['sync', config, path, '--once'])
    await site.write({ k: 'bad' })
    for (const signal of ['SIGTERM', 'SIGKILL'] as const) {
      const command = site.start(['sync', config, path, '--check', `touch ${mark}${signal}; sleep 100`])
      await waitFor(() => existsSync(mark + signal), 'the check')
      t.notOk(isGood())
      command.child.kill(signal)
      await command.ended
      t.equal(isGood(), signal === 'SIGTERM')
    }
    const result = await site.run(['sync', config, path, '--once', '--check', 'sleep 100', '--timeout', '1s'])
    matches(t, result, { code: 1, stderr: containing('--check failed (no result after 1 s)') })
    t.ok(isGood())
  })
}

test('reports a failed script and tries it again, but a new write comes first', async (t) => {
  const site = await Site.start(t)
  const [file, ready] = [join(site.folder, 'a.env'), join(site.folder, 'ready')]
  let revision = await site.write({ A: '1' })
  site.start(['sync', config, file, '--exec', `test -e ${ready} || { echo not running >&2; exit 1; }`])
  matches(t, await site.settled(revision), { rejected: { reason: '--exec failed (exit code 1): not running' } })
  revision = await site.write({ A: 'two\r' })
  matches(t, await site.settled(revision), { rejected: { revision, reason: containing('"A" cannot be written to an .env file') } })
  t.equal(read(file), 'A=1\n')
  await site.settled(await site.write({ A: '3' }))
  writeFileSync(ready, '')
  await waitFor(async () => (await site.consumers())[0]!.state === 'current', 'the retry')
  t.equal(read(file), 'A=3\n')
})

test('starts from its copy during an outage, but not after a refusal', async (t) => {
  const policy = { anonymous: { write: ['*'] }, identities: { web: { read: ['acme/production'] }, ann: { read: ['acme/production'] } } }
  const site = await Site.start(t, files(t, { tokens: ['web'], users: ['ann'], policy }).config)
  await site.write({ shared: 1 }, 'acme')
  const sync = (name: string, ...more: string[]) => site.run(['sync', config, join(site.folder, name), '--once', ...more])
  matches(t, await sync('a.json', '--user', 'ann:ann'), { code: 0 })
  matches(t, await sync('b.json', '--token', tokenOf('wrong')), { code: 1, stderr: /token/ })
  const typo = await site.run(['sync', 'acme/production/confg', join(site.folder, 'b.json'), '--token', tokenOf('web')])
  matches(t, typo, { code: 1, stderr: containing('has no collection confg') })
  t.notOk(existsSync(join(site.folder, 'b.json')))
  await site.node.app.close()
  matches(t, await sync('c.json', '--token', tokenOf('web')), { code: 0, stderr: /using the copy of revision \d+/ })
  t.strictSame(JSON.parse(read(site.folder, 'c.json')), { shared: 1 })
})
