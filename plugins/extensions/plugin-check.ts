import { inspect } from 'node:util'
import type { FastifyInstance } from 'fastify'
import { within } from '../../lib/deadline.ts'
import { shortReason, type CheckAnswer, type WriteCheck } from '../write-checks/write-check.ts'
import type { Changewell, Write } from './interface.ts'
import { messageOf } from './plugin-error.ts'

/** The default timeout of a validation hook. */
const timeoutMsMax = 2000

/** Converts the arguments of the public `addWriteCheck`. */
export function pluginCheck (
  { config, log }: FastifyInstance,
  plugin: string,
  ...[name, check]: Parameters<Changewell['addWriteCheck']>
): WriteCheck {
  if (typeof name !== 'string' || typeof check !== 'function') {
    throw new TypeError('addWriteCheck needs a name and a function')
  }
  // An automatic undo continues after this time, and must still commit.
  const timeoutMs = Math.min(timeoutMsMax, config.writeTimeoutSeconds * 1000 / 2)

  async function run (payload: Buffer): Promise<CheckAnswer> {
    try {
      return answerOf(await check(JSON.parse(payload.toString()) as Write))
    } catch (err) {
      log.error({ plugin, err }, 'check of a plugin threw an error')
      return { result: 'failed', reason: shortReason(messageOf(err)) }
    }
  }

  return {
    name,
    plugin,
    onFailure: 'fail-closed',
    ask: (payload, signal) => within(timeoutMs, run(payload), signal)
      .catch(() => ({ result: 'failed', reason: `no result within ${timeoutMs} ms` })),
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
