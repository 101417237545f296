import { test } from 'tap'
import { seeds } from '../../support/seed.ts'
import { runRequests, type Run, type Shape } from './model.ts'

const short = { stages: [{ ring: '5%', seconds: 240 }], pastSeconds: 300 }

async function runsOf (count: number, shape: Shape): Promise<Run[]> {
  const runs: Run[] = []
  for (const seed of seeds(count)) runs.push(await runRequests(seed, { ...short, ...shape }))
  return runs
}

function otherThan (runs: Run[], wanted: string): string[] {
  return runs.filter(({ result }) => result !== wanted).map(({ text }) => text)
}

test('completes good changes although incidents raise alarms', async (t) => {
  const runs = await runsOf(16, { programs: 2, instances: 4, harm: 0, incidents: 25 })
  const wrong = otherThan(runs, 'completed')
  t.ok(runs.some(({ alarms }) => alarms > 0))
  // With an incident each hour, two in a row can look like a fault.
  t.ok(wrong.length <= runs.length / 8, wrong.join('\n'))
})

test('aborts changes that fail a third of the requests', async (t) => {
  t.strictSame(otherThan(await runsOf(12, { programs: 2, instances: 4, harm: 0.3, incidents: 0 }), 'aborted'), [])
})
