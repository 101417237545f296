/* `--expect` and the trailer `Changewell-Expect`, with real repositories. */
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { commandsOf } from '../app/command.ts'
import { containing, matches } from '../support/matches.ts'
import { startNode } from '../support/node.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'
import { withFiles } from '../tree/folders.ts'
import { Repository } from '../tree/repository.ts'
import { Fleet } from './fleet.ts'

t.jobs = 3

const node = await startNode(t)
await waitFor(() => node.app.database.clusterVersion >= 6, 'cluster version 6')

/** A protected company whose rollouts do not end, and a repository whose first commit is applied. */
async function company (t: Test) {
  const fleet = await Fleet.create(t, node)
  const { tenant } = fleet
  const changewell = commandsOf(t, node)
  const repository = new Repository(t)
  const git = (...args: string[]): string => repository.git(repository.path, ...args)
  let value = 0
  function commit (message: string, file = 'config/web/env.json'): void {
    withFiles(repository.path, { [file]: `{"A":${++value}}` })
    git('add', '-A')
    git('commit', '-q', '-m', message)
  }
  const applyFrom = (clone: string, ...flags: string[]) => changewell('apply', join(clone, 'config'), tenant, '--git', ...flags)
  const apply = (...flags: string[]) => applyFrom(repository.path, ...flags)
  const newest = async () => (await node.get(`/rollouts?all=true&tenant=${tenant}`)).body.rollouts[0]
  commit('Start\n\nChangewell-Expect: failed')
  matches(t, await apply(), { code: 0 })
  await fleet.add(2)
  await changewell('protect', tenant, '--stages', '5%:1h')
  return { tenant, changewell, repository, git, commit, apply, applyFrom, newest }
}

t.test('stores --expect with the stages of a protection, and refuses to join with other signals', async (t) => {
  const { tenant, changewell, newest } = await company(t)
  const put = (...flags: string[]) => changewell('put', `${tenant}/env`, 'MODE', '1', ...flags)
  matches(t, await put('--expect', 'refused,idle'), { code: 0 })
  const { id, expect } = await newest()
  t.strictSame(expect, ['refused', 'idle'])
  matches(t, await put('--expect', 'idle', '--expect', 'refused'), { code: 0, stderr: containing(`Rollout ${id} already has`) })
  matches(t, await put('--expect', 'slow'), { code: 1, stderr: containing(`changewell rollouts abort ${id}`) })
  matches(t, await put('--expect', 'refuse'), { code: 2, stderr: containing('Use failed, refused, slow or idle') })
  t.match((await changewell('rollouts', 'show', String(id))).stdout, /^expected +more refused requests and instances without/m)

  await changewell('rollouts', 'abort', String(id))
  await waitFor(async () => (await newest()).returning === undefined, 'the return')
  matches(t, await changewell('proposals', 'renew', String(id), '--expect', 'slow'), { code: 0 })
  t.strictSame((await newest()).expect, ['slow'])
})

t.test('writes directly if no rollout is needed', async (t) => {
  const { tenant } = await Fleet.create(t, node)
  const result = await commandsOf(t, node)('put', `${tenant}/env`, 'MODE', '1', '--expect', 'refused')
  matches(t, result, { code: 0, stdout: /^revision \d+\n$/, stderr: '' })
})

t.test('reads the trailers of all new commits of the folder, also in a merge and a squash', async (t) => {
  const { git, commit, apply, newest } = await company(t)
  commit('Block a bot (#12)\n\n* Block it\n\n    changewell-expect: Refused\n\n* Fix a typo')
  commit('Change another folder\n\nChangewell-Expect: idle', 'other/env.json')
  git('checkout', '-q', '-b', 'topic')
  commit('Check more\r\n\r\nChangewell-Expect: slow')
  git('checkout', '-q', 'main')
  git('merge', '-q', '--no-ff', '-m', 'Merge', 'topic')
  const line = 'Expected: more refused requests and more slow requests, which do not stop the rollout.'
  matches(t, await apply('--dry-run', '--format', 'markdown'), { code: 0, stdout: containing(`# ${line}`) })
  matches(t, await apply(), { code: 0, stderr: containing(line) })
  const { id, expect } = await newest()
  t.strictSame(expect, ['refused', 'slow'])

  git('commit', '-q', '--allow-empty', '-m', 'Add a trailer\n\nChangewell-Expect: idle')
  matches(t, await apply(), { code: 0, stderr: containing(`rollout ${id} has started without --expect idle`) })
})

t.test('warns of typos in a shallow clone, and adds the valid lines to --expect', async (t) => {
  const { repository, commit, applyFrom, newest } = await company(t)
  commit('Block\n\nChangewell-Expect: refuse\nChangewell-Expects: failed\nChangewell-Expect: slow')
  const clone = join(tempDir(t), 'clone')
  repository.git(repository.path, 'clone', '-q', '--depth', '1', `file://${repository.path}`, clone)
  const { stdout } = await applyFrom(clone, '--dry-run', '--format', 'markdown')
  t.match(stdout, /! Warning: the line "Changewell-Expect: refuse" of commit \w+ has no effect\. Use failed, refused/)
  t.match(stdout, /"Changewell-Expects: failed" of commit \w+ has no effect\. Write it like/)
  matches(t, await applyFrom(clone, '--expect', 'idle'), { code: 0 })
  t.strictSame((await newest()).expect, ['slow', 'idle'])
})

t.test('keeps the trailer of a commit that has waited for the end of a freeze', async (t) => {
  const { tenant, changewell, commit, apply, newest } = await company(t)
  matches(t, await changewell('freeze', `${tenant}/web`, '-m', 'Sale'), { code: 0 })
  commit('Block\n\nChangewell-Expect: refused')
  matches(t, await apply('--partial'), { code: 1 })
  await changewell('unfreeze', `${tenant}/web`)
  commit('Change another folder', 'other/env.json')
  matches(t, await apply('--partial'), { code: 0 })
  t.strictSame((await newest()).expect, ['refused'])
})
