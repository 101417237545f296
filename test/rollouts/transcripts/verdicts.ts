/* Records the verdicts of `test/delivery/weather`, including those that lead to no step. */
import { createHash } from 'node:crypto'
import type { Verdict } from '../../../model/verdict/types.ts'
import { runRollout } from '../../delivery/weather/percentages.ts'
import { runProbedRollout } from '../../delivery/weather/probes.ts'
import type { RolloutOptions } from '../../delivery/weather/rollouts.ts'
import { crashHarms, probeHarms } from '../../delivery/weather/service.ts'
import type { Run } from './transcript.ts'

export const verdicts: Run[] = []

for (let seed = 1; seed <= 8; seed++) {
  const size = [1, 2, 3, 10][seed % 4]!
  for (const isBad of [false, true]) {
    const title = `seed ${seed}, size ${size}, ${isBad ? 'bad' : 'good'} change`
    add(`trial, ${title}`, (options) => runRollout(seed, size, isBad, options))
    add(`ring, ${title}`, (options) => runRollout(seed, size, isBad, { ...options, isInRing: true }))
  }
}

for (let seed = 1; seed <= 4; seed++) {
  for (const [name, harms] of Object.entries({ good: [], unready: probeHarms, crashing: crashHarms })) {
    add(`probes, seed ${seed}, ${name}`, (options) => runProbedRollout(seed, 2 * seed, harms, options))
  }
}

/** The transcript has the first verdict with each cause, and a hash of all fields of all verdicts. */
function add (title: string, simulate: (options: RolloutOptions) => Promise<unknown>): void {
  verdicts.push([title, async (transcript) => {
    const hash = createHash('sha256')
    const causes = new Set<Verdict['cause']>()
    let count = 0
    let lastAt = 0
    await simulate({
      onVerdict (now, verdict) {
        const { result, cause, summary } = verdict
        if (!causes.has(cause)) transcript.add(now, `${result}${cause === undefined ? '' : ` (${cause})`}: ${summary}`)
        causes.add(cause)
        hash.update(JSON.stringify(verdict))
        count++
        lastAt = now
      },
    })
    transcript.add(lastAt, `verdicts=${count} hash=${hash.digest('hex').slice(0, 16)}`)
  }])
}
