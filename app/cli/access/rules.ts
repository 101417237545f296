import { stdout } from 'node:process'
import type { Command } from 'commander'
import type { Grant } from '../../../model/access.ts'
import { addNodeCommand, openCall } from '../call.ts'
import { printRows } from '../terminal/print-rows.ts'
import { addRightsOptions, rightsOf, rightsText, type Options } from './options.ts'

type Rule = Grant & { subject: string }

const subjects = 'user:NAME (files and certificates), user:ISSUER:NAME, group:ISSUER:GROUP or claim:ISSUER:CLAIM=VALUE'

export default function rules (command: Command): void {
  command
    .description('Lists and changes the rules that give rights to people and groups. Requires the admin role.')
    .addHelpText('afterAll', `
Examples:
  changewell rules
  changewell rules set group:corp:developers --read '*' --write '*/staging'
  changewell rules set user:ann --write acme
  changewell rules delete user:ann`)

  addNodeCommand(command, 'list', 'List all rules', true).action(async ({ url, json }: Options) => {
    const { body } = await (await openCall(url))('GET', '/rules')
    print(body, (body as { rules: Rule[] }).rules, json)
  })
  addRightsOptions(addNodeCommand(command, 'set', 'Replace the rights of a subject')).argument('<subject>', subjects)
    .action(async (subject: string, { url, json }: Options, set: Command) => {
      const rights = rightsOf(set)
      const { body } = await (await openCall(url))('PUT', pathOf(subject), rights)
      print(body, [body as Rule], json)
    })
  addNodeCommand(command, 'delete', 'Delete the rule of a subject').argument('<subject>', subjects)
    .action(async (subject: string, { url, json }: Options) => {
      await (await openCall(url))('DELETE', pathOf(subject))
      stdout.write(json ? `${JSON.stringify({ deleted: subject })}\n` : `deleted ${subject}\n`)
    })
}

function pathOf (subject: string): string {
  return `/rules/${encodeURIComponent(subject)}`
}

function print (body: unknown, list: Rule[], json: true | undefined): void {
  if (json) stdout.write(`${JSON.stringify(body)}\n`)
  else printRows(['SUBJECT', 'RIGHTS'], list.map((rule) => [rule.subject, rightsText(rule)]))
}
