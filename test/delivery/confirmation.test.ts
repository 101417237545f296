import { test } from 'tap'
import { containing, matches } from '../support/matches.ts'
import { waitFor } from '../support/wait-for.ts'
import { production, Site } from './setup.ts'

const config = 'acme/production/config'

function report (site: Site, name: string, revision: number, fields: object = {}): Promise<unknown> {
  return site.node.post(`${production}/consumers`, { name, revision, intervalSeconds: 600, ...fields })
}

/** Starts a put with --wait, and returns when it waits for a consumer. */
async function startPut (site: Site, key: string, ...options: string[]) {
  const before = await site.node.revision()
  const command = site.start(['put', config, key, String(before), '--wait', '60s', ...options])
  const shows = (text: string) => waitFor(() => command.output.stderr.includes(text), text)
  await shows('applied revision')
  return { ended: command.ended, output: command.output, shows, revision: before + 1 }
}

test('succeeds although a consumer rejects a later write', async (t) => {
  const site = await Site.start(t)
  for (const name of ['quick', 'slow']) await report(site, name, await site.node.revision())
  const { ended, revision } = await startPut(site, 'timeout', '--revert-on-failure')
  const bad = await site.write({ workers: 800 })
  await report(site, 'quick', revision, { rejected: { revision: bad, reason: 'too many' } })
  await report(site, 'slow', revision)
  matches(t, await ended, { code: 0, stderr: containing('2 of 2 consumers') })
})

test('does not blame a write for a rejection that has started earlier', async (t) => {
  const site = await Site.start(t)
  const bad = await site.write({ workers: 800 })
  const reject = (revision: number) => report(site, 'web', bad - 1, { rejected: { revision, reason: 'too many' } })
  await reject(bad)
  matches(t, await site.run(['put', config, 'a', '1', '--wait', '1s']), {
    code: 1, stderr: containing(`web in acme/production, possibly because of another write: rejects revision ${bad}: too many`),
  })
  const { ended, revision } = await startPut(site, 'b')
  await reject(revision)
  await report(site, 'web', await site.write({ workers: 8 }))
  matches(t, await ended, { code: 0 })
})

test('fails if a consumer skips the value, because a later write has replaced it', async (t) => {
  const site = await Site.start(t)
  for (const name of ['quick', 'slow']) await report(site, name, await site.node.revision())
  const { ended, shows, revision } = await startPut(site, 'workers', '--revert-on-failure')
  await report(site, 'quick', revision)
  await shows('1 of 2')
  const later = await site.write({ workers: 'other' })
  for (const name of ['quick', 'slow']) await report(site, name, later)
  matches(t, await ended, {
    code: 1,
    stderr: containing(`a later write or an expiry has replaced a value of revision ${revision} before 1 consumer confirmed it:
  slow in acme/production
Nothing was undone.`),
  })
  t.equal(await site.node.revision(), later)
})

test('follows a tenant whose name passes to another one', async (t) => {
  const site = await Site.start(t)
  await report(site, 'web', await site.node.revision())
  const { ended, revision } = await startPut(site, 'a')
  await site.node.put(production, { name: 'acme/previous' })
  await site.node.post('/tenants', { name: 'acme/production' })
  await site.node.post('/tenants/acme%2Fprevious/consumers', { name: 'web', revision: revision - 1, rejected: { revision, reason: 'no' } })
  matches(t, await ended, { code: 1, stderr: containing('web in acme/previous: no') })
})

test('waits for the number of --min-consumers', async (t) => {
  const site = await Site.start(t)
  matches(t, await site.run(['put', config, 'a', '1', '--wait', '1s', '--min-consumers', '2']), {
    code: 1, stderr: containing('--min-consumers requires 2 consumers, but the number with revision 6 is 0.'),
  })
  await report(site, 'first', 6)
  const { ended, shows, revision } = await startPut(site, 'a', '--min-consumers', '2')
  await report(site, 'first', revision)
  await shows('1 of 1')
  await report(site, 'second', revision)
  matches(t, await ended, { code: 0, stderr: containing('2 of 2') })
})

test('fails if all consumers end', async (t) => {
  const site = await Site.start(t)
  await report(site, 'web', await site.node.revision())
  const { ended, revision } = await startPut(site, 'a', '--wait', '8s')
  await report(site, 'web', revision - 1, { stopped: true })
  matches(t, await ended, { code: 1, stderr: containing(`no consumer runs with revision ${revision}, because they have failed or ended.`) })
})

test('keeps watching for the time of --bake', async (t) => {
  const site = await Site.start(t)
  async function bake (duration: string, ...options: string[]) {
    await report(site, 'web', await site.node.revision())
    const command = await startPut(site, 'a', '--bake', duration, ...options)
    await report(site, 'web', command.revision)
    await command.shows('Watching the consumers')
    return command
  }

  const good = await bake('1s')
  await waitFor(async () => {
    await report(site, 'web', good.revision)
    return good.output.stderr.includes('The consumers still run with')
  }, 'the end of the time')
  t.equal((await good.ended).code, 0)

  const crash = await bake('1h', '--revert-on-failure')
  await report(site, 'web', crash.revision - 1, { failed: true, rejected: { revision: crash.revision, reason: 'exit code 1' } })
  matches(t, await crash.ended, {
    code: 1, stderr: containing(`1 consumer failed with revision ${crash.revision}:\n  web in acme/production: exit code 1\nThe write was undone`),
  })

  // The consumer is still listed as current when the time ends.
  const killed = await bake('2s', '--strict')
  await report(site, 'web', killed.revision, { intervalSeconds: 1 })
  matches(t, await killed.ended, { code: 1, stderr: containing(`1 consumer fell silent after revision ${killed.revision}`) })

  const innocent = await bake('1s', '--wait', '8s', '--revert-on-failure')
  const later = await site.write({ b: 'crash' })
  await report(site, 'web', innocent.revision, { failed: true, rejected: { revision: later, reason: 'exit code 1' } })
  matches(t, await innocent.ended, {
    code: 1,
    stderr: containing(`failed with revision ${later}: exit code 1
changewell: no consumer runs with revision ${innocent.revision}, because they have failed or ended.
Nothing was undone.`)
  })

  const replaced = await bake('1h')
  await report(site, 'web', await site.write({ a: 'other' }))
  matches(t, await replaced.ended, { code: 1, stderr: containing('before the end of --bake') })
})
