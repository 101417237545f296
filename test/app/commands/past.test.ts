import { test } from 'tap'
import { parseMoment } from '../../../cli/options/moment.ts'
import { localTime } from '../../../cli/terminal/time.ts'
import { convertToNewCluster } from '../../support/convert-to-new-cluster.ts'
import { keysPath, startNode, startNodeWithCollection } from '../../support/node.ts'
import { tempDir } from '../../support/temp-dir.ts'
import { waitFor } from '../../support/wait-for.ts'
import { commandsOf, run } from '../command.ts'
import { runInTerminal } from '../terminal.ts'

test('accepts the revisions of a restored cluster', async (t) => {
  const dataDir = tempDir(t)
  const old = await startNodeWithCollection(t, { dataDir })
  await old.put(`${keysPath}/k`, { data: 1 })
  await old.app.close()
  await convertToNewCluster(dataDir)
  const node = await startNode(t, { dataDir })
  const changewell = commandsOf(t, node)
  const revision = String((await node.put(`${keysPath}/k`, { data: 2 })).body.revision)
  t.equal(revision.length, 16)
  await node.put(`${keysPath}/k`, { data: 3 })
  t.equal((await changewell('get', 'acme/settings', 'k', '--at', revision)).stdout, '2\n')
  t.equal((await changewell('diff', 'acme', '--from', revision)).stdout, '~ settings/k\n    2 → 3\n')
  const undo = [...(await changewell('history', 'acme')).stdout.matchAll(/undo: --at (\d+)/g)].map(([, at]) => at!)
  t.strictSame(undo, [revision, String(Number(revision) - 1), '2', '1'])
  t.match((await changewell('revert', 'acme', '--at', undo[1]!)).stdout, /\n {4}3 → 1\n/)
  t.throws(() => parseMoment('9007199254740993', new Date()), /Write a time/)
})

test('reads each printed time as the same instant, also when the clocks change', async (t) => {
  const { TZ } = process.env
  t.teardown(() => {
    if (TZ === undefined) delete process.env.TZ
    else process.env.TZ = TZ
  })
  const changes = {
    'Europe/Berlin': ['2026-03-29T01:00Z', '2026-10-25T01:00Z'],
    'America/St_Johns': ['2026-03-08T05:30Z', '2026-11-01T04:30Z'],
    'America/Santiago': ['2026-04-05T03:00Z'],
    'Australia/Lord_Howe': ['2026-04-04T15:00Z'],
    'Europe/London': ['2026-10-25T01:00Z'],
    'Pacific/Kiritimati': ['2026-01-01T00:00Z'],
  }
  for (const [zone, instants] of Object.entries(changes)) {
    process.env.TZ = zone
    const times = instants.flatMap((instant) => (
      Array.from({ length: 60 }, (_, step) => new Date(Date.parse(instant) + (step - 30) * 900_007))))
    // Half of the times are ahead of this clock.
    const now = new Date(instants[0]!)
    const wrong = times.flatMap((time) => [localTime(time), time.toISOString()]
      .filter((text) => JSON.stringify(parseMoment(text, now)) !== JSON.stringify({ at: time })))
    t.strictSame(wrong, [], zone)
  }
  process.env.TZ = 'Europe/Berlin'
  t.strictSame(['00:30', '01:30', '11:00'].map((time) => localTime(new Date(`2026-10-25T${time}Z`))),
    ['2026-10-25 02:30:00.000+02:00', '2026-10-25 02:30:00.000+01:00', '2026-10-25 12:00:00.000'])
  t.strictSame(parseMoment('14:00', new Date('2026-10-25T09:00Z')), { at: '2026-10-24T12:00:00.000Z' }, 'the day has 25 hours')
})

test('selects the state after a change by the time that a terminal shows', async (t) => {
  const node = await startNodeWithCollection(t)
  for (const data of [1, 2, 3]) {
    const { timestamp } = (await node.put(`${keysPath}/k`, { data })).body
    await waitFor(() => Date.now() > Date.parse(timestamp) + 5, 'a later time')
  }
  const settings = { CHANGEWELL_URL: node.url, TZ: 'Asia/Kathmandu' }
  const { output } = await runInTerminal(t, ['history', 'acme/settings', 'k'], [], settings)
  const [, time] = /^4 +(.+?) {2}/m.exec(output)!
  t.equal((await run(t, ['get', 'acme/settings', 'k', '--at', time!], settings)).stdout, '2\n')
})

test('reads the past after tenants and collections were renamed, deleted and created again', async (t) => {
  const node = await startNodeWithCollection(t)
  const changewell = commandsOf(t, node)
  const output = async (command: string): Promise<string> => {
    const { stdout, stderr } = await changewell(...command.split(' '))
    return stdout + stderr
  }
  await node.post('/tenants', { name: 'acme/eu' })
  await node.post('/tenants/acme%2Feu/collections', { name: 'c' })
  await node.post('/changes', { tenant: 'acme/eu', collection: 'c', key: 'k', data: 'eu' })
  await node.put(`${keysPath}/k`, { data: 'old' })
  await node.put('/tenants/acme', { name: 'globex-corp' })
  t.equal(await output('diff globex-corp --from 6'), '', 'a rename changes no data')
  await node.delete('/tenants/globex-corp/collections/settings?recursive=true')
  await node.post('/tenants/globex-corp/collections', { name: 'settings' })
  await node.post('/changes', { tenant: 'globex-corp', collection: 'settings', key: 'k', data: 'new' })
  await node.delete('/tenants/globex-corp%2Feu?recursive=true')
  for (const tenant of ['acme', 'globex-corp']) {
    t.equal(await output(`get ${tenant}/settings k --at 6`), '"old"\n')
    t.equal(await output(`ls ${tenant}/eu/c --at 6`), 'k\n')
    t.equal(await output(`diff ${tenant} --from 6`), '- eu/\n- eu/c/\n- eu/c/k\n~ settings/k\n    "old" → "new"\n')
    t.equal(await output(`diff ${tenant}/eu/c --from 6`), '- k\n')
  }
  t.equal(await output('diff globex-corp/settings --from 0'), '+ k: "new"\n')
  t.match(await output('diff nothing --from 6'), /there is no tenant or collection nothing/)
  t.equal(await output('find eu globex-corp/eu --at 6'), 'acme/eu/c\tk\t"eu"\n')
  t.equal(await output('export globex-corp/settings - --format yaml --at 6'), 'k: old\n')
  t.match(await output('dump --tenant globex-corp/eu --at 6'), /"data":"eu"/)
  t.match(await output('history globex-corp/eu/c k'), /^5\t.*"eu"\n$/)
  t.match(await output('history globex-corp/eu'), /^revision 11 .*\n- globex-corp\/eu\/\n\nrevision 5 /)
  t.match(await output('revert acme --at 6'), /the tenant acme was renamed to globex-corp\. Use its current name\./)
  t.match(await output('revert globex-corp/eu/c --at 6'), /no longer exists under this name\. Revert that tenant first\./)
  t.match(await output('revert globex-corp/eu --at 6'), /\+ globex-corp\/eu\/c\/k: "eu"\n.*: changewell tenants delete globex-corp\/eu\n.* run: changewell undo \d+\n$/)
})
