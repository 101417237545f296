import { setTimeout as sleep } from 'node:timers/promises'
import type { Command } from 'commander'
import type { IssuedToken } from '../../../presentation/responses.ts'
import { isRejection, openCall } from '../../api/call.ts'
import { addNodeCommand, type NodeOptions } from '../../options/node-options.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { printIssuedToken } from './issued-token.ts'
import { awaitsUpgrade } from '../../api/old-node.ts'

/** A restored or upgraded cluster needs a moment to raise its version. */
const attemptsMax = 3

export default function auth (command: Command): void {
  command
    .description('Switches authentication on.')
    .addHelpText('afterAll', `
Examples:
  (set -o noclobber; umask 077; changewell auth enable > admin.token)
  CHANGEWELL_TOKEN=$(cat admin.token) changewell whoami`)

  addNodeCommand(command, 'enable', 'Switch authentication on for the whole cluster, permanently, and print the first administrator\'s token')
    .action(enable)
}

async function enable ({ url, json }: NodeOptions): Promise<void> {
  const call = await openCall(url)
  for (let attempt = 1; ; attempt++) {
    try {
      return printIssuedToken((await call<IssuedToken>('POST', '/auth/enable', {})).body, json)
    } catch (error) {
      if (isRejection(error, 'UNAUTHENTICATED')) {
        throw new ExplainedError('authentication is already on. Set --token or --user. If the administrator\'s token is lost, see ' +
          'docs/operating/access.md.')
      }
      if (!awaitsUpgrade(error) || attempt === attemptsMax) throw error
      await sleep(1000)
    }
  }
}
