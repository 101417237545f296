import { mkdirSync, readFileSync, renameSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { matches } from '../support/matches.ts'
import { waitFor } from '../support/wait-for.ts'
import { Site } from './setup.ts'

t.jobs = 3

const config = 'acme/production/config'
const read = (path: string): string => readFileSync(path, 'utf8')
const waitForState = (site: Site, state: string, reason = ''): Promise<unknown> => waitFor(async () => {
  const [consumer] = await site.consumers()
  return consumer?.state === state && (consumer.rejected?.reason ?? '').includes(reason)
}, `the state ${state} ${reason}`)

for (const [name, inside] of [['out/folder', 'K'], ['out/a.env', '']] as const) {
  t.test(`repairs ${name}, and is not current while it cannot`, async (t) => {
    const site = await Site.start(t)
    const [path, log] = [join(site.folder, name), join(site.folder, 'log')]
    const file = join(path, inside)
    mkdirSync(join(site.folder, 'out'))
    writeFileSync(join(site.folder, 'target.env'), '', { mode: 0o600 })
    if (inside === '') symlinkSync('../target.env', path)
    const revision = await site.write({ K: 'good' })
    const command = site.start(['sync', config, path, '--check', `! grep bad ${file}`, '--exec', `grep -o good ${file} >> ${log}`])
    await site.settled(revision)
    const { mode } = statSync(file)
    let runs = 1
    function inOneStep (damage: () => void): void {
      // Otherwise, a repair can fill a folder while the test deletes it.
      command.child.kill('SIGSTOP')
      damage()
      command.child.kill('SIGCONT')
    }
    // The command would blame its script for changes that come before it has compared the files again.
    const idle = async () => site.settled(await site.write({ K: 'good' }))
    async function assertRepairs (damage: () => void, what: string): Promise<void> {
      inOneStep(damage)
      runs++
      await waitFor(() => read(log) === 'good\n'.repeat(runs), `the script after ${what}`)
      t.equal(statSync(file).mode, mode, what)
    }
    await assertRepairs(() => writeFileSync(file, read(file).replace('good', 'edit')), 'an edit')
    t.match(command.output.stderr, `repaired ${file}, which was edited or deleted`)
    await idle()
    await assertRepairs(() => {
      writeFileSync(`${file}~`, 'edit', { mode })
      renameSync(`${file}~`, file)
    }, 'a replaced link')
    await idle()
    await assertRepairs(() => rmSync(join(site.folder, 'out'), { recursive: true }), 'a removed folder')
    await idle()
    inOneStep(() => {
      rmSync(file)
      mkdirSync(file)
    })
    await waitForState(site, 'rejected', 'cannot repair')
    await assertRepairs(() => rmSync(file, { recursive: true }), 'an obstacle')
    await waitForState(site, 'current')
    await site.settled(await site.write({ K: 'bad' }))
    await assertRepairs(() => rmSync(file), 'a deletion during a rejection')
    await waitForState(site, 'rejected', '--check failed')
  })
}

t.test('gives up against a second sync', async (t) => {
  const site = await Site.start(t)
  const file = join(site.folder, 'a.env')
  await site.write({ K: 'parent' }, 'acme')
  await site.write({ K: 'child' })
  for (const collection of [config, 'acme/config']) site.start(['sync', collection, file])
  await waitFor(async () => (await site.consumers()).some(({ rejected }) => rejected?.reason.includes('changes again')), 'the end')
  t.pass()
})

t.test('runs the scripts for a value that someone has already put into the file', async (t) => {
  const site = await Site.start(t)
  const [file, log] = [join(site.folder, 'a.env'), join(site.folder, 'log')]
  const revision = await site.write({ K: 'one' })
  const command = site.start(['sync', config, file, '--exec', `cat ${file} > ${log}`])
  await site.settled(revision)
  command.child.kill('SIGSTOP')
  writeFileSync(file, 'K=two\n')
  const next = await site.write({ K: 'two' })
  command.child.kill('SIGCONT')
  matches(t, await site.settled(next), { state: 'current' })
  t.equal(read(log), 'K=two\n')
})

t.test('tries a revision again if the check has failed for another reason', async (t) => {
  const site = await Site.start(t)
  const [file, broken] = [join(site.folder, 'a.env'), join(site.folder, 'broken')]
  const revision = await site.write({ K: 'one' })
  const command = site.start(['sync', config, file, '--check', `if test -e ${broken}; then cat ${file}; exit 1; fi`])
  await site.settled(revision)
  writeFileSync(broken, '')
  matches(t, await site.settled(await site.write({ K: 'two' })), { state: 'rejected' })
  await waitFor(() => command.output.stderr.includes('K=one'), 'the check of the last good file')
  rmSync(broken)
  await waitForState(site, 'current')
  t.equal(read(file), 'K=two\n')
})
