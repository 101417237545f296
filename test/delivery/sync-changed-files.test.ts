import { appendFileSync, existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { program } from '../support/build.ts'
import { matches } from '../support/matches.ts'
import { waitFor } from '../support/wait-for.ts'
import { Site } from './setup.ts'

t.jobs = 4
// The build blocks this process, and with it the nodes of concurrent tests.
program()

const read = (path: string): string => existsSync(path) ? readFileSync(path, 'utf8') : ''

/** Scripts find the file of the key K in $FILE, and can append to $LOG. */
async function startSync (t: Test, [name, inside]: readonly [string, string], options: string[], K = 'one-HOST') {
  const site = await Site.start(t)
  const [path, log] = [join(site.folder, name), join(site.folder, 'log')]
  const file = join(path, inside)
  const revision = await site.write({ K })
  const words = ['sync', 'acme/production/config', path, ...options]
  const settings = { FILE: file, LOG: log }
  const command = site.start(words, settings)
  const { state } = await site.settled(revision)
  const write = async (values: Record<string, unknown>) => (await site.settled(await site.write(values))).state
  const loaded = (): string[] => read(log).match(/\w+-\w+/g) ?? []
  return { site, command, file, state, write, loaded, runOnce: () => site.run([...words, '--once'], settings) }
}

/** A second command repairs twice, so the first one has had time for a repair. */
async function awaitInspections (site: Site): Promise<void> {
  const other = join(site.folder, 'other.env')
  site.start(['sync', 'acme/production/config', other])
  for (let round = 0; round < 3; round++) {
    rmSync(other, { force: true })
    await waitFor(() => existsSync(other), 'the other file')
  }
}

const single = ['a.env', ''] as const
const edit = 'sed -i s/HOST/web/ "$FILE"'
const load = 'cat "$FILE" >> "$LOG"; echo >> "$LOG"'
const check = ['--check', '! grep -q bad "$FILE"']

for (const destination of [single, ['folder', 'K']] as const) {
  const scripts = [['--exec', [...check, '--exec', `${edit}; ${load}`]], ['--check', ['--check', `${edit}; ${check[1]}`, '--exec', load]]] as const
  for (const [script, options] of scripts) {
    t.test(`lets ${script} edit ${destination[0]}, and repairs later damage`, async (t) => {
      const { command, file, state, write, loaded, runOnce } = await startSync(t, destination, [...options])
      t.strictSame([state, await write({ K: 'two-HOST' }), await write({ K: 'two-HOST' })], ['current', 'current', 'current'])
      t.equal(await write({ K: 'bad' }), 'rejected')
      t.match(read(file), 'two-web')
      t.equal(await write({ K: 'two-HOST' }), 'current')
      t.strictSame(loaded(), ['one-web', 'two-web'])
      writeFileSync(file, 'damaged')
      await waitFor(() => loaded().length === 3, 'the repair')
      t.match(read(file), 'two-web')
      command.child.kill()
      await command.ended
      matches(t, await runOnce(), { code: 0, stderr: '' })
    })
  }
}

t.test('lets a script move the file, and writes it again for a retry', async (t) => {
  const script = 'mv "$FILE" "$FILE.live" && test -e "$HOME/ready" && cat "$FILE.live" >> "$LOG"'
  const { site, file, state, write, loaded } = await startSync(t, single, ['--exec', script])
  t.equal(state, 'rejected')
  writeFileSync(join(site.folder, 'ready'), '')
  await waitFor(async () => (await site.consumers())[0]!.state === 'current', 'the retry')
  t.strictSame([await write({ K: 'two-HOST' }), await write({ K: 'two-HOST' })], ['current', 'current'])
  t.strictSame([loaded(), existsSync(file)], [['one-HOST', 'two-HOST'], false])
})

t.test('removes the file of a deleted key after a script has replaced its link', async (t) => {
  const options = ['--check', 'test ! -e "$FILE.bad"', '--exec', `test ! -e "$FILE" || ${edit}`]
  const { file, write } = await startSync(t, ['folder', 'K'], options)
  t.strictSame([await write({ K: undefined, 'K.bad': '' }), read(file)], ['rejected', 'one-web'])
  t.strictSame([await write({ 'K.bad': undefined }), existsSync(file)], ['current', false])
})

t.test('reloads a program that saves its file only once more, and still repairs damage', async (t) => {
  const { site, command, file, write, loaded } = await startSync(t, single, ['--exec', load])
  appendFileSync(file, 'SAVED=1\n')
  await waitFor(() => loaded().length === 2, 'the repair')
  // The write waits for the end of the repair.
  await write({ K: 'one-HOST' })
  appendFileSync(file, 'SAVED=2\n')
  await waitFor(() => command.output.stderr.includes('a program saves'), 'the warning')
  t.strictSame([await write({ K: 'one-HOST' }), read(file)], ['current', 'K=one-HOST\nSAVED=2\n'])
  writeFileSync(file, 'SAVED=3\nK="one-HOST"\n')
  await awaitInspections(site)
  t.strictSame([loaded().length, read(file)], [2, 'SAVED=3\nK="one-HOST"\n'])
  writeFileSync(file, 'K=other\n')
  await waitFor(() => loaded().length === 3, 'the repair of a lost value')
})

t.test('stops reloading a program that overwrites its file after each reload', async (t) => {
  const { site, command, file, write, loaded } = await startSync(t, single, ['--exec', load])
  for (let loads = 1; loads <= 3; loads++) {
    await waitFor(() => loaded().length === loads, 'the reload')
    writeFileSync(file, 'K=other\n')
  }
  await waitFor(() => command.output.stderr.includes('changes after each --exec'), 'the last repair')
  matches(t, await site.consumers(), [{ state: 'current' }])
  t.equal(read(file), 'K=one-HOST\n')
  t.strictSame([await write({ K: 'two-HOST' }), loaded().length], ['current', 4])
})

t.test('leaves a deleted file until the next write with --no-repair', async (t) => {
  const { site, file, write, loaded } = await startSync(t, single, ['--no-repair', ...check, '--exec', load])
  rmSync(file)
  await awaitInspections(site)
  t.notOk(existsSync(file))
  await write({ K: 'one-HOST' })
  await waitFor(() => loaded().length === 2, 'the script')
  t.equal(read(file), 'K=one-HOST\n')
})
