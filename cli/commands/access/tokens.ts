import { stdin, stdout } from 'node:process'
import type { Command } from 'commander'
import { count, shortList } from '../../../lib/amounts.ts'
import type { Caller, IssuedToken, RevokedTokens, Token, TokenPage } from '../../../presentation/responses.ts'
import { callOnce, openCall } from '../../api/call.ts'
import { addNodeCommand, type NodeOptions } from '../../options/node-options.ts'
import { durationOption } from '../../options/duration.ts'
import { confirm } from '../../terminal/confirm.ts'
import { printJson } from '../../terminal/print-json.ts'
import { printRows } from '../../terminal/print-rows.ts'
import { ageText, timeText } from '../../terminal/time.ts'
import { printIssuedToken } from './issued-token.ts'
import { addRightsOptions, printGrantWarnings, rightsOf, rightsText } from './options.ts'

const lifetimes: [number, number] = [1, 36_500]

export default function tokens (command: Command): void {
  command
    .description('Lists, creates, rotates and revokes tokens. You can grant only the rights that you have, for no longer than you have them.')
    .addHelpText('afterAll', `
Examples:
  changewell tokens
  changewell tokens create deploy --write acme/staging --read acme --expires 90d
  changewell tokens rotate deploy --overlap 1d --expires 90d
  changewell tokens revoke deploy`)

  addNodeCommand(command, 'list', 'List the tokens that you manage. An expired token stays in the list for seven days.', true).action(list)
  addRightsOptions(addNodeCommand(command, 'create', 'Create a token, and print its secret'))
    .argument('<name>', 'Name of the token, such as deploy')
    .addOption(durationOption('--expires <duration>', 'Lifetime, such as 12h or 90d (default: as long as you can grant rights)', lifetimes))
    .action(async (name: string, { url, json, expires }: NodeOptions & { expires?: number }, create: Command) => {
      const body = { name, ...rightsOf(create), expiresSeconds: expires }
      const created = await callOnce<IssuedToken>(url, 'POST', '/tokens', body)
      printIssuedToken(created, json)
      printGrantWarnings(created)
    })
  addNodeCommand(command, 'rotate', 'Replace the secret of a token, and print the new one. You take the place of its creator.')
    .argument('<name>', 'Name of the token')
    .addOption(durationOption('--overlap <duration>', 'Time for which the previous secret still works, or 0 (default: 1h)', [0, 365]))
    .addOption(durationOption('--expires <duration>', 'New lifetime, from now (default: the expiry stays the same)', lifetimes))
    .action(async (name: string, options: NodeOptions & { overlap?: number, expires?: number }) => {
      const { url, json, overlap, expires } = options
      const body = { overlapSeconds: overlap, expiresSeconds: expires }
      printIssuedToken(await callOnce(url, 'POST', `${pathOf(name)}/rotate`, body), json)
    })
  addNodeCommand(command, 'revoke', 'Revoke a token, and all tokens that it has created')
    .argument('<name>', 'Name of the token')
    .option('--yes', 'Do not ask for confirmation if the token is your own, or has created other tokens')
    .action(revoke)
}

function pathOf (name: string): string {
  return `/tokens/${encodeURIComponent(name)}`
}

async function list ({ url, json }: NodeOptions): Promise<void> {
  const call = await openCall(url)
  const all: Token[] = []
  for (let after: string | null = ''; after !== null;) {
    const page: TokenPage = (await call<TokenPage>('GET', `/tokens?after=${encodeURIComponent(after)}`)).body
    all.push(...page.tokens)
    after = page.next
  }
  if (json) return printJson({ tokens: all })
  printRows(['NAME', 'CREATOR', 'EXPIRES', 'LAST USE', 'RIGHTS'], all.map((token) => {
    const { name, creator, expiresAt, lastUsedAt } = token
    return [name, creator ?? '-', expiryText(expiresAt), lastUsedAt === null ? 'never' : ageText(lastUsedAt), rightsText(token)]
  }))
}

function expiryText (expiresAt: string | null): string {
  if (expiresAt === null) return 'never'
  return `${timeText(expiresAt)}${stdout.isTTY && Date.parse(expiresAt) <= Date.now() ? ' (expired)' : ''}`
}

async function revoke (name: string, { url, json, yes }: NodeOptions & { yes?: true }): Promise<void> {
  const call = await openCall(url)
  const send = async (query: string): Promise<string[]> => (
    (await call<RevokedTokens>('DELETE', pathOf(name) + query)).body.revoked)
  // A script that revokes a leaked token must not fail for lack of a terminal.
  const asks = !yes && stdin.isTTY
  const [, ...others] = asks ? await send('?dryRun=true') : []
  if (asks && (await call<Caller>('GET', '/whoami')).body.identity === `token:${name}`) {
    await confirm(`This command uses the token ${name}, so you lose your access. Continue?`, 'the revocation')
  }
  if (others.length > 0) {
    await confirm(`This also revokes ${count(others.length, 'token')} that ${name} has created: ${shortList(others)}. Continue?`, 'the revocation')
  }
  const revoked = await send('')
  stdout.write(json ? `${JSON.stringify({ revoked })}\n` : revoked.map((each) => `revoked ${each}\n`).join(''))
}
