/* The output of the commands for a team that can read and write only its service. */
import assert from 'node:assert/strict'
import t from 'tap'
import { HiddenRolloutWatch } from '../../../cli/commands/data/notices/hidden-rollout-watch.ts'
import { accessFiles, checkout, postTo, production, put, sibling } from '../../api/incident.ts'
import { bearer, tokenOf } from '../../auth/files.ts'
import { Instance } from '../../rollouts/fleet.ts'
import { matches } from '../../support/matches.ts'
import { startNode } from '../../support/node.ts'
import { waitFor } from '../../support/wait-for.ts'
import { run, start } from '../command.ts'

const node = await startNode(t, accessFiles(t))
await waitFor(() => node.app.database.clusterVersion >= 4, 'cluster version 4')
const post = postTo(node.url)
const write = (changes: object[], fields = {}) => post('/imports', { changes, ...fields })
const remove = (key: string, collection = 'env'): object => ({ type: 'delete', tenant: checkout, collection, key })
const settings = (user: string) => ({ CHANGEWELL_URL: node.url, CHANGEWELL_TOKEN: tokenOf(user) })
const team = (...args: string[]) => run(t, args, settings('team'))
const path = `/tenants/${encodeURIComponent(checkout)}`
const stages = [{ ring: '50%', seconds: 3600 }]

const { revision: first } = await write([
  ...['acme', production, checkout, sibling].map((tenant) => ({ type: 'tenant-create', tenant })),
  ...['acme', checkout].flatMap((tenant) => ['env', 'vault'].map((collection) => ({ type: 'collection-create', tenant, collection }))),
  { type: 'collection-update', tenant: 'acme', collection: 'env', shared: true },
  put('acme', 'TIMEOUT', 350), put(checkout, 'TIMEOUT', 500), put('acme', 'POOL', 8),
  put('acme', 'KEY', 'hidden', 'vault'), put(checkout, 'KEY', 'own', 'vault'),
])
const instances: Instance[] = []
t.teardown(() => { for (const instance of instances) instance.kill() })

t.test('shows the value that applies again after the deletion of an override', async (t) => {
  await write([put('acme', 'TIMEOUT', 100), remove('TIMEOUT'), remove('KEY', 'vault')])
  await write([put('acme', 'TIMEOUT', 120), { type: 'collection-update', tenant: 'acme', collection: 'vault', shared: true }])
  await write([{ type: 'collection-update', tenant: 'acme', collection: 'vault', shared: false }])
  const since = ['--since', String(first)]
  const [history, top, key, audit, piped] = await Promise.all([
    team('history', checkout, ...since), run(t, ['history', 'acme', ...since], settings('ann')),
    team('history', `${checkout}/env`, 'TIMEOUT', ...since), team('audit', checkout, ...since), team('history', checkout, '--inherit'),
  ])
  const lines = `- ${checkout}/env/TIMEOUT (inherits again from acme)\n    500 → 100\n- ${checkout}/vault/KEY\n`
  for (const { stdout } of [history, top]) t.ok(stdout.includes(lines), stdout)
  t.match(key.stdout, '\tdeleted (inherits 100 again from acme)\n')
  t.match(audit.stdout, `\t- ${checkout}/env/TIMEOUT: was 500 (inherits 100 again from acme)\n`)
  t.match(audit.stdout, `\t- ${checkout}/vault/KEY: was "own"\n`)
  t.match(piped.stdout, `- ${checkout}/env/TIMEOUT\n- `)
})

t.test('names the rollout of an ancestor, and the ways out of its trial', async (t) => {
  for (const instance of ['a', 'b']) instances.push(await Instance.start(node, { tenant: checkout, token: tokenOf('team'), instance }))
  const { id } = await write([put('acme', 'POOL', 0), put('acme', 'hidden-key', 1, 'vault')], { stages })
  const hasCanary = (): boolean => instances.some(({ trials }) => trials.at(-1)?.changes.some(({ data }) => data === 0))
  await waitFor(hasCanary, 'the canary')
  const frozen = await team('freeze', checkout, '-m', 'Incident')
  t.match(frozen.stdout, `Rollout ${id} is paused.\n`)
  const [list, named, history, shown, aborted] = await Promise.all([
    team('rollouts'), team('rollouts', checkout), team('history', checkout, '--since', '1h'),
    team('rollouts', 'show', String(id)), team('rollouts', 'abort', String(id)),
  ])
  for (const text of [frozen.stderr, list.stderr, named.stderr, history.stdout, shown.stdout, aborted.stderr]) {
    t.match(text, `ann  paused\non trial: ${checkout}/env/POOL (from acme)\nIts canaries keep its values`)
    t.match(text, /role write, propose or approve on acme .* ask ann\.\n/)
    t.match(text, `changewell put ${checkout}/env POOL VALUE --emergency REASON\n`)
    t.notMatch(text, /hidden|No rollout|There is no/)
  }
  t.strictSame([list.stdout, shown.code, aborted.code], ['', 0, 1])
  matches(t, await team('rollouts', 'show', '99'), { code: 1, stderr: /There is no proposal or rollout 99/ })

  const read = async (address: string) => Buffer.from((await node.get(address, bearer('team'))).text)
  const tenantId = (await node.get(path, bearer('team'))).body.id
  const typesAt = async (isFrozen: boolean, ...minutes: number[]): Promise<string[][]> => {
    const watch = new HiddenRolloutWatch({ tenant: checkout, tenantId, inherits: true, read }, { since: '0', started: [{ id }] })
    const polls = []
    for (const each of minutes) {
      const types = []
      for await (const { type } of watch.poll(Date.now() + each * 60_000, isFrozen)) types.push(type)
      polls.push(types)
    }
    return polls
  }
  t.strictSame([await typesAt(false, 0, 3, 4), await typesAt(true, 3)], [[[], ['paused'], []], [[]]])

  t.ok(hasCanary())
  matches(t, await team('put', `${checkout}/env`, 'POOL', '8', '--emergency', 'Crashes'), { code: 0 })
  await waitFor(() => !hasCanary(), 'the end of the trial')
  await post(`/rollouts/${id}/abort`, {})
})

t.test('gives only hints that work in a frozen or protected place', async (t) => {
  const emergency = { ...bearer('ann'), 'changewell-emergency': 'Test' }
  const revisions: number[] = []
  for (const value of [1, 2, 3]) revisions.push((await post('/imports', { changes: [put(checkout, 'MODE', value)] }, emergency)).revision)
  const hints = async (): Promise<string[]> => (
    (await team('history', checkout, '--since', String(revisions[0]! - 1))).stdout.split('\n').filter((line) => line.startsWith('To ')))
  const paste = async (hint: string): Promise<unknown> => {
    for (const command of hint.split('run: ')[1]!.split(' && ')) {
      const { code, stderr } = await team(...command.split(' ').slice(1))
      assert.equal(code, 0, stderr)
    }
    return (await node.get(`${path}/collections/env/keys/MODE`, bearer('team'))).body.data
  }
  const revert = `changewell revert ${checkout}/env MODE --at ${revisions[0]! - 1}`
  const frozen = await hints()
  t.strictSame(frozen, [
    `To undo this, run: changewell undo ${revisions[2]}`,
    `To return to the value before this, run: changewell undo ${revisions[2]} && changewell undo ${revisions[1]}`,
    `To return to the value before this despite the freeze, run: ${revert} --emergency REASON`,
  ])
  await node.request('DELETE', `${path}/freeze`, undefined, bearer('ann'))
  await node.put(`${path}/protection`, { stages }, bearer('ann'))
  t.equal((await hints())[2], `To return to the value before this with a rollout, run: ${revert}`)
  await node.request('DELETE', `${path}/protection`, undefined, bearer('ann'))
  await node.put(`${path}/freeze`, { reason: 'Incident' }, bearer('ann'))
  t.strictSame([await paste(frozen[1]!), await paste(frozen[2]!)], [1, undefined])
  await node.request('DELETE', `${path}/freeze`, undefined, bearer('ann'))
})

t.test('tells a chat of the start and the end of the rollout of an ancestor', async (t) => {
  const { output } = start(t, ['watch', checkout, '--inherit', '--brief', '--json'], settings('team'))
  await waitFor(() => output.stderr.includes('Watching'), 'the start')
  let taken = 0
  const take = async (): Promise<any> => {
    await waitFor(() => output.stdout.split('\n').length > taken + 1, 'a message', 60)
    return JSON.parse(output.stdout.split('\n')[taken++]!)
  }
  const bad = await write([put('acme', 'SIZE', 0), put('acme', 'hidden-key', 1, 'vault')], { stages, message: 'Smaller' })
  const key = `on trial: ${checkout}/env/SIZE (from acme)`
  matches(t, await take(), { type: 'started', summary: `Rollout ${bad.id} was started by ann for ${checkout}\n"Smaller"\n${key}` })
  await post(`/rollouts/${bad.id}/abort`, { reason: `${sibling} has crashed` })
  const good = await write([put('acme', 'SIZE', 2)], { stages })
  matches(t, [await take(), await take()], [{ type: 'aborted', rollout: bad.id }, { type: 'started', rollout: good.id }])
  await post(`/rollouts/${good.id}/finish`, {})
  const last = await take()
  matches(t, last, { type: 'write', rollout: good.id })
  await post(`/changes/${last.revision}/undo`, {})
  t.match((await take()).summary, `(undoes rollout ${good.id})`)
  const proposal = await write([put('acme', 'SIZE', 3)], { propose: true })
  await post(`/proposals/${proposal.id}/approve`, {}, bearer('bob'))
  await post(`/changes/${(await take()).revision}/undo`, {})
  t.match((await take()).summary, `(undoes proposal ${proposal.id})`)
  t.notMatch(output.stdout, /hidden/)
})
