import { fork, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { buildSync } from 'esbuild'
import { buildOnce, bundleOptions } from '../../support/build.ts'
import { project } from '../../support/project.ts'
import type { Result } from '../simulation.ts'
import type { Task } from './worker.ts'

let workerFile: string | undefined

interface Search {
  from: number
  count: number
  codeDir: Task['codeDir']
  /** Selects the seeds to run. By default, all of them run. */
  includes?: (seed: number) => boolean
}

/** A pool of processes that run seeds in parallel. */
export class Workers {
  readonly #processes: ChildProcess[]

  constructor (jobs: number) {
    const file = workerFile ??= bundleWorker()
    this.#processes = Array.from({ length: jobs }, () => fork(file, { execArgv: ['--enable-source-maps'] }))
  }

  /**
   * Runs up to `count` seeds. After a failure, completes the seeds in progress and starts no others. The result is
   * therefore always the lowest failing seed, regardless of the number of processes.
   */
  async run (
    { from, count, codeDir, includes = () => true }: Search, isFailure: (result: Result) => boolean
  ): Promise<Result | null> {
    let next = from
    const failures: Result[] = []
    const work = async (worker: ChildProcess): Promise<void> => {
      while (failures.length === 0 && next < from + count) {
        const seed = next++
        if (!includes(seed)) continue
        const result = await runTask(worker, { seed, codeDir })
        if (isFailure(result)) failures.push(result)
      }
    }
    await Promise.all(this.#processes.map(work))
    return failures.sort((a, b) => a.seed - b.seed)[0] ?? null
  }

  stop (): void {
    for (const worker of this.#processes) worker.kill()
  }
}

/** Returns the path of the bundled worker, which starts several times faster than its sources. */
function bundleWorker (): string {
  const { text } = buildSync({
    ...bundleOptions,
    absWorkingDir: project,
    entryPoints: ['test/simulation/cli/worker.ts'],
    packages: 'external',
    sourcemap: 'inline',
    sourceRoot: join(project, '/'),
    sourcesContent: false,
    write: false,
  }).outputFiles[0]!
  return join(buildOnce([], (directory) => writeFileSync(join(directory, 'worker.mjs'), text), text), 'worker.mjs')
}

async function runTask (worker: ChildProcess, task: Task): Promise<Result> {
  const controller = new AbortController()
  const { signal } = controller
  const exited = once(worker, 'exit', { signal }).then(() => {
    throw new Error(`a worker process exited during seed ${task.seed}`)
  })
  // `exited` rejects with an AbortError after the result has arrived. This is not a failure.
  exited.catch(() => {})
  worker.send(task)
  const [result] = await Promise.race([once(worker, 'message', { signal }), exited])
  controller.abort()
  return result as Result
}
