import type { Command, HelpContext } from 'commander'
import { version } from '../../app/version.ts'
import { isBriefHelp } from './brief-help.ts'
import { connectionHelp } from './connection-options.ts'

const brief = `\
Changewell ${version} stores the configuration of your services. It delivers each
change to the running programs, and can take back a change that breaks them.

Usage: changewell <command> [options]

Start:
  changewell demo                             Try it with an example company
  changewell serve                            Run a node with its data in ./data
  changewell login https://example.com:9000   Connect to a cluster

Read and write:
  changewell import .env acme/web/env         Write a file to a collection
  changewell ls acme/web/env                  List the keys of a collection
  changewell get acme/web/env WORKERS         Print a value
  changewell put acme/web/env WORKERS 8       Write a value
  changewell apply config acme                Make a tenant equal to a folder

Deliver and repair:
  changewell run acme/web/env --restart \\
    --ready http://127.0.0.1:8080/health \\
    -- node app.js                            Run a program with these values
  changewell consumers acme                   Show which instances are current
  changewell protect acme --stages 5%:10m     Try each change on canaries first
  changewell history acme --since 1h          Show what has changed
  changewell undo 42                          Take back the write of revision 42

More:
  changewell help put                         Print the options of a command
  changewell help --all                       List all commands
`

const afterCommands = `
Examples:
  changewell serve               Run a node with its data in ./data
  changewell serve --help        List all settings of a node
  changewell member add --help   Print help for a command

Exit codes:
  0  The command is complete.
  1  The command failed, diff or apply --check found differences, or status found problems.
  2  The arguments or settings are invalid.
  3  The command is complete, but a part of the data was unreadable.
  4  The rollout was not applied.
  5  The result of the rollout is unknown.`

/** Defines the output of `changewell --help`: the everyday commands on a terminal, and otherwise all commands. */
export function addProgramHelp (program: Command): void {
  const allCommands = program.helpInformation.bind(program)
  program.helpInformation = (context?: HelpContext): string => isBriefHelp(context)
    ? brief
    : `Changewell ${version}\n\n${allCommands(context)}${afterCommands}\n\n${connectionHelp(program.createHelp())}\n`
}
