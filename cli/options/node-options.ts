import type { Command } from 'commander'
import { connect } from '../api/connection.ts'
import { isBriefHelp } from './brief-help.ts'
import { connectionHelp, connectionOptions } from './connection-options.ts'

/** The options that most commands get. */
export interface NodeOptions {
  url: string
  json?: true
}

/**
 * Prepares a command that calls a node. Adds options for the URL, the credentials and the certificates. The action gets
 * the URL in its option `url`, even if it comes from the environment or a profile.
 */
export function addNodeOptions (command: Command): Command {
  // The help lists these options separately, after the options that are specific to the command.
  for (const option of connectionOptions()) command.addOption(option.hideHelp())
  return command
    .hook('preAction', async () => { command.setOptionValue('url', await connect(command.opts())) })
    .addHelpText('after', (context) => (
      isBriefHelp(context) ? '' : `\n${connectionHelp(command.createHelp())}`))
}

/**
 * Adds a subcommand that calls a node and can print JSON.
 *
 * @param isDefault true to run the subcommand if the arguments contain no subcommand
 */
export function addNodeCommand (command: Command, name: string, description: string, isDefault = false): Command {
  return addNodeOptions(command.command(name, { isDefault }).description(description)).option('--json', 'Print JSON')
}
