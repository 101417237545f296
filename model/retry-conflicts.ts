import { Problem } from './problem.ts'

/**
 * Repeats a read and its write at once if another write came between them.
 *
 * @throws the first error that is not a conflict, or the conflict of the last attempt
 */
export async function retryConflicts<Result> (
  attemptsMax: number, isConflict: (problem: Problem) => boolean, run: (isRetry: boolean) => Promise<Result>
): Promise<Result> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await run(attempt > 1)
    } catch (error) {
      if (!(error instanceof Problem && isConflict(error)) || attempt === attemptsMax) throw error
    }
  }
}
