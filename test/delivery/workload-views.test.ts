/* Workloads and their spares in the output of commands. */
import t from 'tap'
import { commandsOf, start, type RunningCommand } from '../app/command.ts'
import { startSpare, startWorkload, update } from '../rollouts/deployment.ts'
import { Fleet } from '../rollouts/fleet.ts'
import { containing, matches } from '../support/matches.ts'
import { startNode } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'

const node = await startNode(t)
const changewell = commandsOf(t, node)
const fleet = await Fleet.create(t, node, ['db', 'web'])
const { tenant } = fleet
const db = await startWorkload(t, node, { tenant: `${tenant}/db`, name: 'db' })
const web = await startWorkload(t, node, { tenant: `${tenant}/web`, name: 'web' })
const spare = await startSpare(t, node, { tenant: `${tenant}/web`, name: 'web' })
const ready = { state: 'ready' } as const
const updating = (pods: number) => ({ state: 'starting', reason: `${pods} of 3 pods are updated` } as const)
const updateLine = (pods: number): string => (
  `web (shop/deployment/web) in ${tenant}/web is starting: ${pods} of 3 pods are updated\n`)

function printed ({ output }: RunningCommand, text: string): Promise<unknown> {
  return waitFor(() => output.stderr.includes(text), text)
    .catch((error: Error) => { throw new Error(`${error.message}\n${output.stderr}`) })
}

t.test('plans one extra instance for a workload with a spare, and no canary for another', async (t) => {
  const { stderr } = await changewell('put', `${tenant}/env`, 'MODE', '1', '--stages', '5%:1h', '--dry-run')
  const lines = stderr.replace(/about [\w ]+/, 'about TIME').replaceAll(tenant, 'acme').replace(/ +/g, ' ').split('\n')
  t.strictSame(lines.filter((line) => /^(The rollout|Warning|Note| web)/.test(line)), [
    'The rollout starts 1 extra instance, and takes about TIME.',
    ' web in acme/web 1 extra 1 extra',
    'Warning: db in acme/db: untried, because its workload has no canary, and gets only a rolling update.',
    'Note: 1 program tries the change on one extra instance, and then gets a rolling update: web in acme/web.',
    'Note: No request counters from web in acme/web. To judge canaries by their requests too, use the annotation changewell.io/metrics.',
  ])
})

t.test('shows the progress of a rolling update during --wait', async (t) => {
  await update(web, { revision: web.revision, readiness: updating(1) })
  const command = start(t, ['put', `${tenant}/env`, 'MODE', '2', '--wait', '60s', '--url', node.url])
  await printed(command, updateLine(1))
  await update(web, { readiness: updating(2) })
  await printed(command, updateLine(2))
  await update(web, { revision: await node.revision(), readiness: ready })
  const { code, stderr } = await command.ended
  t.equal(code, 0)
  t.equal(stderr.split(updateLine(1)).length, 2, 'prints each line once')
})

t.test('shows the extra instance of a rollout, and the rolling update after its last write', async (t) => {
  const id = String(await fleet.start())
  await waitFor(() => spare.trial !== null, 'the trial')
  await update(spare, { readiness: { state: 'starting', reason: 'pulling\n\u001b[2J' } })
  const command = start(t, ['rollouts', 'wait', id, '--url', node.url])
  await printed(command, `  web (web-trial-x7k2p) in ${tenant}/web is starting: pulling\\n\\u001b[2J\n`)
  t.match(command.output.stderr, 'instances: 1 starting, 1h left')

  await update(spare, { readiness: { state: 'starting', reason: 'exceeded quota', blocked: true } })
  await update(db, { readiness: updating(2) })
  const { stdout } = await changewell('rollouts', 'show', id)
  t.strictSame(/^PROGRAM.*?\n\n/ms.exec(stdout)![0].replaceAll(tenant, 'acme').trimEnd().split('\n').slice(1).map((line) => line.trim().split(/ {2,}/)), [
    ['web in acme/web', '1 blocked', 'web-trial-x7k2p (extra instance, blocked)'],
    ['shop/deployment/web', 'whole workload', 'gets a rolling update after the last write'],
    ['db in acme/db', 'no canary'],
    ['shop/deployment/db', 'whole workload', 'gets a rolling update after the last write, and is starting: 2 of 3 pods are updated'],
    ['web (web-trial-x7k2p) in acme/web is blocked: exceeded quota'],
  ])

  const rows = (await changewell('consumers')).stdout.trimEnd().split('\n').map((line) => line.split('\t'))
  t.strictSame(rows.map((cells) => [cells[2], cells[3], ...cells.slice(9)]), [
    ['shop/deployment/db', 'current', 'starting', '2 of 3 pods are updated', 'workload'],
    ['web-trial-x7k2p', 'current', 'starting', 'exceeded quota', 'spare'],
    ['shop/deployment/web', 'current', 'ready', '', 'workload'],
  ], 'keeps the states and the columns of a pipe')

  await update(db, { readiness: ready })
  await update(spare, { readiness: ready })
  await spare.catchUp()
  await update(web, { readiness: updating(1) })
  await node.post(`/rollouts/${id}/finish`, {})
  await printed(command, `  ${updateLine(1)}`)
  matches(t, (await changewell('rollouts', 'show', id)).stdout, containing(updateLine(1)))
})

t.test('promises no undo for a workload that is already unready', async (t) => {
  await update(db, { readiness: { state: 'unready', reason: 'crashes' } })
  const { stderr } = await changewell('put', `${tenant}/env`, 'MODE', '9', '--stages', '5%:1h', '--dry-run')
  t.match(stderr, /db in \S+: cannot try now, because its instances are not ready/)
  t.notMatch(stderr, /undoes/)
})
