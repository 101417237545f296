import { runRequests, type Run, type Shape } from '../../test/delivery/requests/model.ts'
import { median } from '../measure/quantile.ts'
import { shown } from '../report/numbers.ts'
import { publish } from '../report/publish.ts'
import type { SuiteOptions } from './setup.ts'

/** Each row has the number of its runs. */
const rows: Array<[Shape, number]> = [
  [{ programs: 1, instances: 4, harm: 0 }, 200],
  [{ programs: 30, instances: 4, harm: 0 }, 100],
  [{ programs: 30, instances: 1, harm: 0 }, 50],
  [{ programs: 1, instances: 4, harm: 0.05 }, 200],
  [{ programs: 1, instances: 4, harm: 0.3 }, 200],
  [{ programs: 30, instances: 4, harm: 0.3 }, 30],
  [{ programs: 1, instances: 1, harm: 0.3 }, 100],
]

/** No rule was corrected with these seeds. After such a correction, choose new ones. */
const firstSeed = 9001

/** Counts the results of rollouts to programs with request counters in a simulation. */
export async function requests (options: SuiteOptions): Promise<void> {
  const lines: string[] = []
  for (const [shape, count] of rows) {
    const runs: Run[] = []
    for (let at = 0; at < (options.quick ? 1 : count); at++) {
      runs.push(await runRequests(firstSeed + at, shape))
    }
    const wanted = shape.harm === 0 ? ['completed'] : ['aborted', 'undone']
    const right = runs.filter(({ result }) => wanted.includes(result))
    for (const { text } of runs.filter((run) => !right.includes(run))) options.print(text)
    const cells = [
      shape.harm === 0 ? 'good' : `fails ${100 * shape.harm} % more requests`,
      `${shape.programs} × ${shape.instances}`,
      `${right.length} of ${runs.length}`,
      shown(median(right.map(({ seconds }) => seconds)) / 60),
      runs.filter(({ alarms }) => alarms > 0).length,
    ]
    lines.push(`| ${cells.join(' | ')} |`)
  }
  await publish('verdict-requests', [
    '# Rollouts with request counters', '',
    'Simulated with `npm run bench -- verdict-requests`, with the real driver of rollouts and a virtual clock. Each instance gets one ' +
      'request a second, and needs 1 to 15 seconds to start. The stages are `5%:10m,25%:30m`. A bad change harms one program, ' +
      'and passes its probe. No rule was corrected with these seeds.', '',
    'The noise is invented, not measured. A program usually fails 0.01 % to 3 % of its requests, as many are slow, and it refuses ' +
      '0.1 % to 10 %. Its hosts differ by a factor of about 1.6. Once a day, each host and each program has an incident: for five ' +
      'minutes on average, 2 % to 100 % of its requests fail. After one start in five, a tenth fail for 20 seconds.', '',
    '| change | programs × instances | completed, or taken back if bad | median minutes of these | rollouts with an alarm |',
    '| :-- | --: | --: | --: | --: |', ...lines, '',
  ].join('\n'), options)
}
