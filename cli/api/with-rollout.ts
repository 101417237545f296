import { stderr } from 'node:process'
import { escapeLine } from '../../lib/escape-controls.ts'
import { ExplainedError } from '../../lib/explained-error.ts'
import { isRejection } from './call.ts'
import { isSubmission, type SubmitOptions } from './post-write.ts'

interface Options extends SubmitOptions {
  ifLock?: true
  lease?: string | undefined
  inParts?: boolean
}

/** The options that need a direct write, with the reason. */
const directOptions = [
  ['ifLock', '--if-lock', 'the lock can end before the write is applied'],
  ['lease', '--lease', 'the lease can end before the write is applied'],
  ['inParts', '--in-parts', 'a proposal or a rollout is one atomic write'],
] as const

let isAnnounced = false

/** Returns the first option that a proposal or a rollout cannot have. */
export function findDirectOption (options: Options): { flag: string, reason: string } | undefined {
  const found = directOptions.find(([name]) => options[name])
  return found && { flag: found[1], reason: found[2] }
}

/**
 * Makes a write or its dry run. If it reaches a protected tenant, repeats it with the option `rollout`.
 *
 * @throws ExplainedError, which no other call of this function repeats
 */
export async function withRollout<Given extends Options, Result> (
  options: Given, write: (options: Given) => Promise<Result>
): Promise<Result> {
  try {
    return await write(options)
  } catch (error) {
    if (!isRejection(error, 'STAGES_REQUIRED')) throw error
    const subject = `${escapeLine(error.problem.tenant!)} is protected`
    const direct = findDirectOption(options)
    if (direct !== undefined) {
      throw new ExplainedError(`${subject}, and a rollout cannot have ${direct.flag}, because ${direct.reason}. Nothing was written. ` +
        `Remove ${direct.flag}, or add --emergency REASON. An administrator can also exempt the collection with: changewell protect --exempt`)
    }
    if (isSubmission(options) || error.problem.canStage === false) throw new ExplainedError(error.message)
    if (!isAnnounced) stderr.write(`${subject}, so this write needs a rollout.\n`)
    isAnnounced = true
    return await withRollout({ ...options, rollout: true }, write)
  }
}
