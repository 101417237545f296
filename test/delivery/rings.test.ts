import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { parseRings, pickRing } from '../../clients/node/src/rings.ts'
import { containing, matches } from '../support/matches.ts'
import { waitFor } from '../support/wait-for.ts'
import { Site } from './setup.ts'

const config = 'acme/production/config'
const canary = 'acme/production/canary'

test('moves only the additional hosts when a percentage rises', (t) => {
  const hosts = Array.from({ length: 2000 }, (_, at) => `web-${at}`)
  const ringsOf = (list: string): Array<string | null> => hosts.map((host) => pickRing(parseRings(list), host))
  const before = ringsOf('canary=5,early=25')
  const movesTo = (list: string): Set<string> => (
    new Set(ringsOf(list).flatMap((ring, at) => ring === before[at] ? [] : `${before[at]} to ${ring}`)))
  t.strictSame(movesTo('canary=10,early=25'), new Set(['early to canary']))
  t.strictSame(movesTo('canary=5,early=50'), new Set(['null to early']))
  const percentOf = (ring: string | null): number => 5 * Math.round(before.filter((one) => one === ring).length / 100)
  t.strictSame(['canary', 'early', null].map(percentOf), [5, 20, 75])
  t.end()
})

test('run and sync with rings', async (t) => {
  const site = await Site.start(t)
  await waitFor(async () => (await site.node.post('/tenants', { name: canary, ring: true })).status === 201, 'the ring')
  const revision = await site.write({ WORKERS: 4 })

  await t.test('restarts once for an override, and not when the parent takes its value', async (t) => {
    const rings = ['--rings', 'canary=15', '--instance', 'web-2', '--start-time', '1s']
    const command = site.start(['run', config, ...rings, '--', 'sh', '-c', 'echo $WORKERS; exec sleep 1000'])
    matches(t, await site.settled(revision), { tenant: canary, instance: 'web-2', inherit: true })
    await site.settled(await site.write({ WORKERS: 8 }, canary))
    const place = { collection: 'config', key: 'WORKERS' }
    const changes = [{ type: 'delete', tenant: canary, ...place }, { tenant: 'acme/production', ...place, data: 8 }]
    await site.node.post('/changes', { changes })
    matches(t, await site.settled(await site.node.revision()), { state: 'current' })
    command.child.kill('SIGTERM')
    matches(t, await command.ended, {
      stdout: '4\n8\n',
      stderr: `changewell: web-2 is in the ring ${canary}\nchangewell: the values have changed, restarting sh\n`,
    })
  })

  await t.test('writes the files of the ring or the parent, and names a missing ring', async (t) => {
    await site.write({ WORKERS: 9 }, canary)
    const file = join(site.folder, 'config.json')
    const sync = (list: string, host: string) => site.run(['sync', config, file, '--once', '--rings', list, '--instance', host])
    const workers = (): number => JSON.parse(readFileSync(file, 'utf8')).WORKERS
    matches(t, await sync('canary=15', 'web-2'), { code: 0 })
    t.equal(workers(), 9)
    const { code, stderr } = await sync('canery=15', 'web-1')
    t.strictSame([code, workers()], [0, 8])
    t.match(stderr, /web-1 is in no ring, and reads acme\/production\n/)
    t.match(stderr, /warning: The ring acme\/production\/canery does not exist/)
    matches(t, await sync('canery=15', 'web-2'), { code: 1, stderr: containing('tenants create acme/production/canery --ring') })
    matches(t, await sync('canary=25,early=5', 'web-2'), { code: 2, stderr: containing('"early" needs a higher percentage') })
  })
})
