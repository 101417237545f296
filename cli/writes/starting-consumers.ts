/* A rolling update can take minutes, so commands show what the starting consumers report. */
import { stderr } from 'node:process'
import { escapeLine } from '../../lib/escape-controls.ts'
import { consumerName } from '../../model/consumer.ts'
import type { Verdict } from '../../model/verdict/types.ts'
import type { RolloutDetails } from '../../presentation/responses.ts'
import type { Call } from '../api/call.ts'

/** `kind` is the same for all instances of a program with this problem. */
export interface ProblemLine {
  line: string
  kind: string
}

/** Returns a line for each consumer that the verdict waits for, and that gives a reason. */
export function startingLinesOf ({ result, suspects }: Verdict): ProblemLine[] {
  if (result !== 'unknown') return []
  const starting = suspects.instances
    .filter(({ problem }) => /^is (starting|blocked): /.test(problem))
  return starting.map((each) => ({
    line: escapeLine(`${consumerName(each)} ${each.problem}`),
    kind: `${each.name} in ${each.tenant} ${each.problem}`,
  }))
}

/** Returns the lines for a last write that the cluster watches, and none after an error. */
export async function readStartingLines (
  call: Call, { isWatched, tenants, previous, revision }: RolloutDetails
): Promise<ProblemLine[]> {
  if (!isWatched) return []
  const response = call<Verdict>('POST', '/verdicts', { tenants, since: previous, until: revision })
  return await response.then(({ body }) => startingLinesOf(body), () => [])
}

/** Prints the lines whose kind is not in `shown`, and adds their kinds to it. */
export function printNewLines (lines: ProblemLine[], shown: Set<string>): void {
  for (const { line, kind } of lines) {
    if (!shown.has(kind)) stderr.write(`  ${line}\n`)
    shown.add(kind)
  }
}
