import type { Command } from 'commander'
import { removeCredentials } from '../../app/config.ts'

/** Adds `--withhold-credentials` to a command that starts programs. Call `addNodeOptions` first: it reads them. */
export function addWithholdOption (command: Command): Command {
  return command
    .option('--withhold-credentials', 'Do not pass on the variables with the credentials of this command, such as CHANGEWELL_TOKEN')
    .hook('preAction', () => {
      if (command.opts().withholdCredentials === true) removeCredentials()
    })
}
