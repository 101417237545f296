import { inspect } from 'node:util'
import type { FastifyInstance } from 'fastify'
import { FairSemaphore } from '../fairness/fair-semaphore.ts'
import { shortReason, type CheckAnswer, type WriteCheck } from '../write-checks/write-check.ts'
import { isTemporary } from './call-api.ts'
import type { Changewell, Write } from './interface.ts'
import { messageOf } from './plugin-error.ts'

/** The default timeout of a validation hook. */
const timeoutMsMax = 2000

/** The runs of a check share one thread, so the writes of one caller could make all time out. */
const turns = 64

const noTurn: CheckAnswer = {
  result: 'failed', reason: 'too many of your writes wait for it', temporary: true,
}

/** Converts the arguments of the public `addWriteCheck`. */
export function pluginCheck (
  { config, extensions, log }: FastifyInstance,
  plugin: string,
  ...[name, check]: Parameters<Changewell['addWriteCheck']>
): WriteCheck {
  if (typeof name !== 'string' || typeof check !== 'function') {
    throw new TypeError('addWriteCheck needs a name and a function')
  }
  // An automatic undo can wait this long for a turn and again for a result, and must still commit.
  const timeoutMs = Math.min(timeoutMsMax, config.writeTimeoutSeconds * 1000 / 4)
  const late: CheckAnswer = { result: 'failed', reason: `no result within ${timeoutMs} ms` }
  const running = new FairSemaphore({ turns, resource: 'checks', waitSeconds: timeoutMs / 1000 })

  async function run (payload: Buffer): Promise<CheckAnswer> {
    let timer: NodeJS.Timeout | undefined
    const timeout = new Promise<CheckAnswer>((resolve) => {
      timer = setTimeout(resolve, timeoutMs, late).unref()
    })
    try {
      const result = check(JSON.parse(payload.toString()) as Write)
      return await Promise.race([Promise.resolve(result).then(answerOf), timeout])
    } catch (err) {
      const reason = shortReason(messageOf(err))
      // The queue sends writes from the first hook of the start until the last one of the stop.
      const isServing = extensions.isListening && !extensions.closing.aborted
      if (!isServing || isTemporary(err)) return { result: 'failed', reason, temporary: true }
      log.error({ plugin, err }, 'check of a plugin threw an error')
      return { result: 'failed', reason }
    } finally {
      clearTimeout(timer)
    }
  }

  return {
    name,
    plugin,
    onFailure: 'fail-closed',
    ask: (payload, signal, owner) => (
      running.run(owner, () => signal.aborted ? noTurn : run(payload)).catch(() => noTurn)),
  }
}

/** `false` or a text is probably meant as a refusal, so the write must not pass. */
function answerOf (result: unknown): CheckAnswer {
  if (result === undefined || result === null) return { result: 'passed' }
  const { reason } = result as { reason?: unknown }
  if (typeof reason === 'string') return { result: 'rejected', reason: shortReason(reason) }
  const fault = `it must return { reason } or nothing, but returned ${inspect(result)}`
  return { result: 'failed', reason: shortReason(fault) }
}
