import type { Command } from 'commander'
import type { Target } from '../../api/target.ts'
import { collectionArgument } from '../../options/arguments.ts'
import { addNodeOptions } from '../../options/node-options.ts'
import { addLockOptions, nameArgument, programWords, runLocked, type LockOptions } from './run-locked.ts'

export default function lock (command: Command): void {
  addLockOptions(addNodeOptions(command))
    .description('Waits for a lock, runs a program, and releases the lock when the program ends. Waiters get the lock in the order ' +
      'of their arrival. Passes on standard input, signals and the exit code. The tenant must have or inherit the collection.')
    .usage('[options] <collection> <name> -- <program> [arguments...]')
    .addArgument(collectionArgument())
    .addArgument(nameArgument('Name of the lock'))
    .argument('<program...>', 'The program and its arguments')
    .action(run)
    .addHelpText('after', `
Examples:
  changewell lock acme/jobs nightly -- ./report.sh
  changewell lock acme/jobs migration --timeout 5m -- ./migrate.sh
  changewell lock acme/jobs nightly --timeout 0 -- changewell put acme/jobs state '"done"' --if-lock`)
}

async function run (
  target: Target, name: string, words: string[], options: LockOptions, command: Command
): Promise<void> {
  if (programWords().length !== words.length) command.error('write the collection and the name of the lock, then --, and then the program')
  await runLocked(target, name, undefined, words, options)
}
