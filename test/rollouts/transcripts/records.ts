/* The runs whose transcripts are stored in `records`. Their seeds never change. */
import { attempts } from './scenarios/attempts.ts'
import { health } from './scenarios/health.ts'
import { holds } from './scenarios/holds.ts'
import { lastWrite } from './scenarios/last-write.ts'
import { pace } from './scenarios/pace.ts'
import { stages } from './scenarios/stages.ts'
import { waiting } from './scenarios/waiting.ts'
import { withdrawals } from './scenarios/withdrawals.ts'
import { writeErrors } from './scenarios/write-errors.ts'
import { runInWeather, runWithRaft } from './simulations.ts'
import { Transcript, type Run } from './transcript.ts'
import { verdicts } from './verdicts.ts'

/** By the name of the file. */
export const records: Record<string, Run[]> = {
  attempts,
  health,
  holds,
  'last-write': lastWrite,
  pace,
  stages,
  verdicts,
  waiting,
  withdrawals,
  'write-errors': writeErrors,
  'raft-rings': [10, 46].map(raftRun),
  'raft-trials': [17, 431].map(raftRun),
  'weather-rings': weatherRuns(true, [[1, 1], [4, 3]]),
  'weather-trials': weatherRuns(false, [[27, 1], [44, 2], [5, 10]]),
}

export function fileOf (name: string): URL {
  return new URL(`records/${name}.txt`, import.meta.url)
}

/** Returns the content that the file of these runs must have. */
export async function transcribe (runs: Run[]): Promise<string> {
  const sections: string[] = []
  for (const [title, run] of runs) {
    const transcript = new Transcript()
    await run(transcript)
    sections.push(`== ${title}\n${transcript.text}`)
  }
  return sections.join('\n')
}

function raftRun (seed: number): Run {
  return [`seed ${seed}`, (transcript) => runWithRaft(transcript, seed)]
}

function weatherRuns (isInRing: boolean, fleets: Array<[seed: number, size: number]>): Run[] {
  return fleets.flatMap(([seed, size]) => [false, true].map((isBad): Run => [
    `seed ${seed}, size ${size}, ${isBad ? 'bad' : 'good'} change`,
    (transcript) => runInWeather(transcript, { seed, size, isBad, isInRing }),
  ]))
}
