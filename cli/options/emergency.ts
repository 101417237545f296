import { InvalidArgumentError, Option, type Command } from 'commander'
import { validateMessage } from '../../model/names.ts'
import { proposalLimits } from '../../model/proposal-record.ts'
import { declareEmergency } from '../api/call.ts'

/** Adds `--emergency` to a command that writes data. All writes of the command then have the reason. */
export function addEmergencyOption (command: Command): Command {
  const description = 'Write at once, despite a protection or a freeze, and abort overlapping rollouts. The history shows the reason.'
  return command
    .addOption(new Option('--emergency <reason>', description).argParser(parseReason).conflicts(['propose', 'stages']))
    .hook('preAction', () => declareEmergency(command.opts<{ emergency?: string }>().emergency))
}

/** Parses the reason for an emergency or a freeze. */
export function parseReason (text: string): string {
  const reason = text.trim()
  // A script with an empty variable passes its next option as the reason.
  if (reason === '' || /^--?\w\S*$/.test(reason)) throw new InvalidArgumentError('Give a reason, such as "Incident 212".')
  const { reasonCharacters } = proposalLimits
  const fault = [...reason].length > reasonCharacters ? `must have at most ${reasonCharacters} characters` : validateMessage(reason)
  if (fault !== null) throw new InvalidArgumentError(`The reason ${fault}.`)
  return reason
}
