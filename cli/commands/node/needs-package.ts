/* In changewell.mjs, this module replaces those that need RocksDB or Kubernetes. See tools/build-command.js. */
import type { Command } from 'commander'
import { ExplainedError } from '../../../lib/explained-error.ts'

const reason = 'needs the whole package, because changewell.mjs contains no database and no client for Kubernetes. ' +
  'Install the package, or use the container image of a node.'

export default function needsPackage (command: Command): void {
  command
    .description(`This command ${reason}`)
    .allowUnknownOption()
    .allowExcessArguments()
    .action(() => { throw new ExplainedError(`${command.name()} ${reason}`) })
}

export function useBackup (): never {
  throw new ExplainedError(`loading a backup ${reason}`)
}
