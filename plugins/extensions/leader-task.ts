import { setTimeout as sleep } from 'node:timers/promises'
import type { FastifyInstance } from 'fastify'
import { within } from '../../lib/deadline.ts'
import { repeat } from '../../lib/periodic.ts'
import { backoffMs } from '../../lib/retry.ts'
import type { Changewell } from './interface.ts'

type Task = Parameters<Changewell['whileLeader']>[0]

const tickMs = 50
const delayMsMin = 200
const delayMsMax = 30_000

/** Time for a task to end after its signal has aborted. */
const stopMsMax = 5000

/** Implements `whileLeader`. Returns a function that waits for the end of the task at the stop. */
export function runWhileLeader (
  { extensions, log, raft }: FastifyInstance, plugin: string, task: Task
): () => Promise<void> {
  if (typeof task !== 'function') throw new TypeError('whileLeader needs a function')
  const currentTerm = (): number | undefined => (
    extensions.isListening && !extensions.closing.aborted ? raft.leaderTime?.term : undefined)

  async function runUntilDone (signal: AbortSignal): Promise<void> {
    for (let failures = 0; !signal.aborted; failures++) {
      const start = performance.now()
      try {
        return await task(signal)
      } catch (err) {
        if (signal.aborted) return
        if (performance.now() - start > delayMsMax) failures = 0
        const delayMs = backoffMs(failures, delayMsMin, delayMsMax)
        log.error({ plugin, err, delayMs }, 'task of a plugin failed, restarting')
        await sleep(delayMs, undefined, { signal }).catch(() => {})
      }
    }
  }

  return repeat(tickMs, async () => {
    const term = currentTerm()
    if (term === undefined) return
    const leading = new AbortController()
    const running = runUntilDone(AbortSignal.any([leading.signal, extensions.closing]))
    while (currentTerm() === term) await sleep(tickMs)
    leading.abort()
    await within(stopMsMax, running)
      .catch(() => log.error({ plugin }, 'task of a plugin ignores its signal'))
  })
}
