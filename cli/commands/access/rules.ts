import { stderr, stdout } from 'node:process'
import type { Command } from 'commander'
import type { tenantRoles } from '../../../model/access.ts'
import { shortList } from '../../../lib/amounts.ts'
import type { IssuerList, Rule, RuleList, Token } from '../../../presentation/responses.ts'
import { patternCovers } from '../../../model/tenant-pattern.ts'
import { callOnce, openCall, openStreamCall, type Call } from '../../api/call.ts'
import { readList } from '../../api/raw-json.ts'
import { addNodeCommand, type NodeOptions } from '../../options/node-options.ts'
import { printJson } from '../../terminal/print-json.ts'
import { printRows } from '../../terminal/print-rows.ts'
import { printWarning } from '../../terminal/print-warning.ts'
import { addRightsOptions, printGrantWarnings, rightsOf, rightsText } from './options.ts'

const subjects = 'user:NAME (files and certificates), user:ISSUER:NAME, group:ISSUER:GROUP or claim:ISSUER:CLAIM=VALUE'

export default function rules (command: Command): void {
  command
    .description('Lists and changes the rules that give rights to people and groups. Requires the admin role. The audit role can list them.')
    .addHelpText('afterAll', `
Examples:
  changewell rules
  changewell rules set group:corp:developers --read '*' --write '*/staging'
  changewell rules set group:corp:checkout --read acme --propose acme/checkout --approve acme/checkout
  changewell rules set user:ann --write acme
  changewell rules delete user:ann`)

  addNodeCommand(command, 'list', 'List all rules', true).action(async ({ url, json }: NodeOptions) => {
    const body = await callOnce<RuleList>(url, 'GET', '/rules')
    print(body, body.rules, json)
  })
  addRightsOptions(addNodeCommand(command, 'set', 'Replace the rights of a subject, and print those that it loses')).argument('<subject>', subjects)
    .action(async (subject: string, { url, json }: NodeOptions, set: Command) => {
      const rights = rightsOf(set)
      const call = await openCall(url)
      const { rules: before } = (await call<RuleList>('GET', '/rules')).body
      const { body } = await call<Rule>('PUT', pathOf(subject), rights)
      print(body, [body], json)
      const replaced = before.find((rule) => rule.subject === subject)
      if (replaced === undefined) await warnAboutTokens(url, subject)
      else printRemoved(replaced, body)
      printGrantWarnings(body)
      await warnAboutIssuer(call, subject)
    })
  addNodeCommand(command, 'delete', 'Delete the rule of a subject').argument('<subject>', subjects)
    .action(async (subject: string, { url, json }: NodeOptions) => {
      await callOnce(url, 'DELETE', pathOf(subject))
      stdout.write(json ? `${JSON.stringify({ deleted: subject })}\n` : `deleted ${subject}\n`)
      await warnAboutTokens(url, subject)
    })
}

/** The command replaces a rule, but people often expect it to add to the rule. */
function printRemoved (before: Rule, after: Rule): void {
  const lost = (role: typeof tenantRoles[number]): string[] => (
    (before[role] ?? []).filter((name) => !after[role]?.some((pattern) => patternCovers(pattern, name))))
  const removed = rightsText({
    read: lost('read'),
    write: lost('write'),
    propose: lost('propose'),
    approve: lost('approve'),
    admin: before.admin && !after.admin,
    metrics: before.metrics && !after.metrics,
    audit: before.audit === true && after.audit !== true,
  })
  if (removed !== 'none') stderr.write(`Removed from the rule: ${removed}\n`)
}

/** Without a rule, the tokens of a person only lack permissions. A later rule for the same name gives them back. */
async function warnAboutTokens (url: string, subject: string): Promise<void> {
  if (!subject.startsWith('user:')) return
  const name = subject.slice('user:'.length)
  const identity = name.includes(':') ? name : name.replaceAll('%3A', ':').replaceAll('%25', '%')
  const names: string[] = []
  try {
    for await (const { name, creator } of readList<Token>(await openStreamCall(url), '/tokens')) {
      if (creator === identity) names.push(name)
    }
  } catch (error) {
    // The rule has changed, so the command has succeeded.
    return printWarning(`cannot list the tokens that ${identity} has created: ${(error as Error).message}`)
  }
  if (names.length === 0) return
  printWarning(`${identity} has created the tokens ${shortList(names)}. They work whenever ${identity} has their permissions. ` +
    'If the person has left, run: changewell tokens revoke')
}

/** A rule can come before its issuer, but a missing issuer is more often a typo. */
async function warnAboutIssuer (call: Call, subject: string): Promise<void> {
  const { issuers } = (await call<IssuerList>('GET', '/issuers')).body
  const [, issuer] = /^\w+:([^:]+):/.exec(subject) ?? []
  if (issuer !== undefined && !issuers.some(({ name }) => name === issuer)) {
    printWarning(`there is no issuer ${issuer} yet. To list the issuers, run: changewell issuers`)
    const [, altName] = /^user:((?:DNS|URI|IP Address|email|othername):.+)/.exec(subject) ?? []
    if (altName === undefined) return
    printWarning(`for a certificate, write user:${altName.replaceAll('%', '%25').replaceAll(':', '%3A')}`)
  } else if (issuer === undefined && issuers.length > 0) {
    printWarning('this rule applies only to files and certificates. For a JWT, write user:ISSUER:NAME.')
  }
}

function pathOf (subject: string): string {
  return `/rules/${encodeURIComponent(subject)}`
}

function print (body: unknown, list: Rule[], json: true | undefined): void {
  if (json) printJson(body)
  else printRows(['SUBJECT', 'RIGHTS'], list.map((rule) => [rule.subject, rightsText(rule)]))
}
