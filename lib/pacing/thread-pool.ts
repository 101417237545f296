/*
 * Shares the four threads of libuv's pool, so that the Raft log always finds a free thread (docs/decisions/0079). Each
 * call that can occupy a thread for long must go through one of the functions in this file. A job must use only one
 * thread, and must not wait for another job.
 */

type Job<Result> = () => Promise<Result>

/** Returns a function that runs jobs in the order of the calls, at most `count` at a time. */
export function limitTo (count: number): <Result>(job: Job<Result>) => Promise<Result> {
  const waiting: Array<() => void> = []
  let running = 0
  return async (job) => {
    if (running < count) running++
    else await new Promise<void>((resolve) => { waiting.push(resolve) })
    try {
      return await job()
    } finally {
      const next = waiting.shift()
      if (next === undefined) running--
      else next()
    }
  }
}

/**
 * Runs a job that is usually short but can be slow, such as a step of a scan. These jobs and the background jobs leave
 * one thread for the Raft log and other short operations.
 */
export const runStorageJob = limitTo(3)

const background = limitTo(2)

/** Runs a long job, such as a flush or a password check. These jobs also leave one thread for storage jobs. */
export function runBackgroundJob<Result> (job: Job<Result>): Promise<Result> {
  return background(() => runStorageJob(job))
}
