import { Option, type Command } from 'commander'
import { clientSettings } from '../../config.ts'
import { variableName } from '../../read-settings.ts'
import { connect } from '../api/connection.ts'
import { profileOption } from '../api/profile.ts'

/** The options that most commands get. */
export interface NodeOptions {
  url: string
  json?: true
}

/** The options of `addNodeOptions`, except `--profile`. Each one replaces an environment variable. */
const connectionFlags = {
  url: '--url <url>',
  token: '--token <token>',
  tokenFile: '--token-file <file>',
  user: '--user <name:password>',
  callCa: '--ca <file>',
  callCert: '--cert <file>',
  callKey: '--key <file>',
}

/**
 * Prepares a command that calls a node. Adds options for the URL, the credentials and the certificates. The action gets
 * the URL in its option `url`, even if it comes from the environment or a profile.
 */
export function addNodeOptions (command: Command): Command {
  const options = [
    ...Object.entries(connectionFlags).map(([name, flags]) => (
      new Option(flags, `${clientSettings[name as keyof typeof clientSettings].description} (env: ${variableName(name)})`))),
    profileOption('Use this profile, and ignore the environment variables. To create a profile, run: changewell login'),
  ]
  // The help lists these options separately, after the options that are specific to the command.
  for (const option of options) command.addOption(option.hideHelp())
  return command
    .hook('preAction', async () => { command.setOptionValue('url', await connect(command.opts())) })
    .addHelpText('after', () => {
      const help = command.createHelp()
      const width = Math.max(...options.map(({ flags }) => flags.length))
      return `\nConnection:\n${options.map(({ flags, description }) => help.formatItem(flags, width, description, help)).join('\n')}`
    })
}

/**
 * Adds a subcommand that calls a node and can print JSON.
 *
 * @param isDefault true to run the subcommand if the arguments contain no subcommand
 */
export function addNodeCommand (command: Command, name: string, description: string, isDefault = false): Command {
  return addNodeOptions(command.command(name, { isDefault }).description(description)).option('--json', 'Print JSON')
}
