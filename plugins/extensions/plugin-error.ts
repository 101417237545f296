import { inspect } from 'node:util'
import { within } from '../../lib/deadline.ts'

/** Fastify's own timeout is off, because the recovery of the database can take minutes. */
const stepSecondsMax = 30

/** A fault of a plugin that stops the start of the node. */
export class PluginError extends Error {
  readonly code = 'PLUGIN'

  /** @param fault continues the sentence that starts with the plugin */
  constructor (plugin: string, fault: string, cause?: unknown) {
    super(`plugin ${plugin} ${fault}`, { cause })
    this.name = 'PluginError'
  }
}

/** A plugin can throw any value. */
export function messageOf (thrown: unknown): string {
  return thrown instanceof Error ? thrown.message || thrown.name : inspect(thrown)
}

/**
 * Runs code of a plugin for which the start or the stop of the node waits.
 *
 * @param fault such as "failed to start"
 * @throws PluginError if the step fails or hangs
 */
export async function runStep<Result> (
  plugin: string, fault: string, step: () => Promise<Result>
): Promise<Result> {
  try {
    return await within(stepSecondsMax * 1000, step())
  } catch (error) {
    if (error instanceof PluginError) throw error
    throw new PluginError(plugin, `${fault}: ${messageOf(error)}${placeOf(error)}`, error)
  }
}

/** The message of a mistake such as an unknown variable is useless without its line. */
function placeOf (error: unknown): string {
  if (!(error instanceof TypeError || error instanceof ReferenceError)) return ''
  const frame = /^ +(at .*)/m.exec(error.stack ?? '')?.[1]
  return frame === undefined || 'code' in error ? '' : `, ${frame}`
}

/** Like Fastify, waits for a callback if the function has one more parameter, or for its result. */
export async function finish (code: Function, self: unknown, args: unknown[]): Promise<unknown> {
  if (code.length <= args.length) return await code.apply(self, args)
  return await new Promise<void>((resolve, reject) => {
    const result = code.call(self, ...args, (error?: Error) => error ? reject(error) : resolve())
    if (result instanceof Promise) result.then(resolve, reject)
  })
}
