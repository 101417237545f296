import type { FastifyInstance } from 'fastify'
import { repeat } from '../../../lib/periodic.ts'
import { exitNow, threadPoolIdle } from './exit.ts'
import { needsRestart } from './needs-restart.ts'

const intervalMs = 1000

/** Time for readers to move and for requests to end. Closing the files never ends if the disk hangs. */
const stopMsMax = 10_000

/** Ends the process with a failure after a disk error that only a restart cures, so that its supervisor restarts it. */
export function exitAfterDiskError (app: FastifyInstance): void {
  repeat(intervalMs, async () => {
    const err = app.raft.failure ?? app.queue.failure
    if (err === null || !needsRestart(err)) return
    app.log.fatal({ err }, 'disk error, exiting for a restart')
    setTimeout(exitNow, stopMsMax)
    try {
      await app.moves.drain()
      await app.close()
    } catch {
      exitNow()
    }
    await threadPoolIdle()
    process.exit(1)
  })
}
