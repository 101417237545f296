import { Option, type Command } from 'commander'

export interface NestOptions {
  nest?: true
  omitNull?: true
}

export function addNestOptions (command: Command): Command {
  return command
    .option('--nest', 'In a single file, make nested objects from dotted keys, such as db.port')
    .addOption(new Option('--omit-null', 'Like --nest, but leave out the fields that are null, so that null removes a default as in Helm')
      .implies({ nest: true }))
}
