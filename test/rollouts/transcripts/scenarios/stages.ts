/* The choice of stages, waves and canaries. */
import { canary, early, parent, shop, shopCanary, stagesOf } from '../script.ts'
import { forBoth, scenario, withRings, withTrials } from './scenario.ts'

const mixed = { processes: { [canary]: 1, [parent]: 8, [shop]: 1 } }

export const stages = [
  ...[3, 4, 5].map((clusterVersion) => scenario(
    `a stage is skipped in cluster version ${clusterVersion}`,
    { processes: { [early]: 1 }, clusterVersion },
    (script) => script.start('canary:10 early:40')
  )),
  scenario('a ring, two percentages and the rest', mixed, (script) => (
    script.start('canary:10 10%:20 50%:20'))),
  scenario('stages without a time', mixed, (script) => script.start('canary:0 50%:0')),
  scenario('a percentage has no process', { processes: {} }, (script) => script.start('25%:5')),
  scenario('a ring follows a percentage', mixed, async (script) => {
    await script.start('10%:10 canary:10')
    await script.after('stage-passed')
    await script.after('stage-started')
    script.elect()
  }),
  scenario('one of two rings is idle', {
    processes: { [canary]: 1, [shopCanary]: 0 },
  }, (script) => (
    script.start('canary:5:errors'))),
  scenario('a protection demands an empty ring', withTrials, async (script) => {
    await script.protect(parent, 'canary:10')
    await script.start('canary:10')
  }),
  ...(['protection', 'default'] as const).map((source) => (
    scenario(`an empty ring has the source ${source}`, withTrials, async (script) => {
      await script.start([{ ring: 'canary', seconds: 5, source }])
      await script.pass(10)
      script.launch(canary)
    }))),
  scenario('tenants have different stages', mixed, async (script) => {
    const idOf = (name: string): number => script.leader.database.catalog.tenantByName(name)!.id
    const groups = [[parent, '10%'], [early, '10%'], [shop, '50%'], [parent, '12%']] as const
    await script.start(groups.map(([tenant, ring]) => ({
      ...stagesOf(`${ring}:5:errors`)[0]!,
      ring: `${ring} of ${tenant}`,
      source: 'protection',
      group: { ring, tenants: [idOf(tenant)] },
    })))
  }),
  scenario('a changed tenant has no canary', {
    processes: { [canary]: 1, [shop]: 2, [shopCanary]: 0 },
  }, async (script) => {
    await script.put(shop)
    script.setProcesses(shop, { acceptsTrials: false })
    await script.start('canary:5', 'MODE', [parent, shop])
    await script.pass(10)
    script.launch(shopCanary)
  }),
  scenario('a new process takes the place of a canary', withTrials, async (script) => {
    await script.start('25%:40')
    await script.after('stage-confirmed', 12)
    script.end('picked', 'left')
    await script.pass(1)
    script.launch(parent)
    await script.after('stage-passed', 1)
    script.end('picked', 'left', 1)
    script.launch(parent)
  }),
  scenario('an override hides the values from the canary', {
    processes: { [parent]: 2, [shop]: 4 },
  }, async (script) => {
    await script.start('10%:20')
    await script.after('stage-confirmed', 6)
    script.forget(parent)
    await script.put(shop)
    script.launch(early, 2)
  }),
  scenario('the stage stores the habits of a program', withRings, async (script) => {
    script.end(canary, 'left')
    await script.pass(1)
    script.launch(canary, 2)
    await script.pass(1)
    await script.start('canary:10')
  }),
  scenario('a passed ring rejects the values later', withRings, async (script) => {
    await script.start('canary:5 early:20')
    await script.after('stage-passed', 6)
    script.setProcesses(canary, { values: 'rejected' })
  }),
  ...forBoth('the leader changes in each phase', async (script, stage) => {
    await script.start(`${stage}:50`)
    const delays = { 'stage-started': 0, 'stage-confirmed': 42, 'stage-passed': 3, finished: 20 }
    for (const [event, seconds] of Object.entries(delays)) {
      await script.after(event, seconds)
      script.elect()
    }
  }),
  ...forBoth('the leader stalls in each phase', async (script, stage) => {
    await script.start(`${stage}:50`)
    for (const event of ['stage-confirmed', 'stage-passed', 'finished']) {
      await script.after(event, 2)
      script.stall(100)
    }
  }),
  ...forBoth('answers and writes are slow', async (script, stage) => {
    script.delay('read', 1.3)
    script.delay('write', 0.7)
    await script.start(`${stage}:20:errors`)
  }),
]
