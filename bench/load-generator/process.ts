import { load, type LoadJob, type LoadResult } from './load.ts'

/**
 * The process of the load client. It receives jobs from its parent, one at a time, and returns their results. The same
 * process measures all servers, so that its JIT compiler is equally warmed up for each server.
 */
export type JobResult = { result: LoadResult } | { error: string }

process.on('message', (job: LoadJob) => {
  load(job).then(
    (result) => process.send!({ result } satisfies JobResult),
    (error: Error) => process.send!({ error: error.message } satisfies JobResult))
})
process.once('disconnect', () => process.exit())
