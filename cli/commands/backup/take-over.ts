import type { Command } from 'commander'
import { firstTokenName } from '../../../model/access.ts'
import { newSecret } from '../../../plugins/auth/credentials/secret.ts'
import type { TakenOver, TakeOverOptions } from '../../../storage/database/take-over.ts'
import { count } from '../../../lib/amounts.ts'

export interface TakeOverFlags {
  withoutTokens?: true
  withoutHooks?: true
}

const namesMax = 50

export function addTakeOverOptions (command: Command): Command {
  return command
    .option('--without-tokens', 'Remove all tokens from the new cluster, and print a new token for an administrator')
    .option('--without-hooks', 'Remove all validation hooks and health checks from the new cluster')
}

/** Returns the options for the flags, and a function that describes the result. */
export function prepareTakeOver (
  { withoutTokens, withoutHooks }: TakeOverFlags
): { options: TakeOverOptions, describe: (taken: TakenOver) => string } {
  const { secret, hash } = newSecret()
  const options = { ...(withoutHooks ? { withoutHooks } : {}), ...(withoutTokens ? { newTokenHash: hash } : {}) }
  return { options, describe: (taken) => [...aboutAccess(taken, secret), ...aboutHooks(taken)].map((line) => `${line}\n`).join('') }
}

function aboutAccess (taken: TakenOver, secret: string): string[] {
  const { isSecured, isPermissive, tokens, rules, issuers, withoutTokens } = taken
  if (!isSecured) return []
  return [
    ...withoutTokens
      ? [`Removed ${named(tokens, 'token')}. Authentication stays on.`, `The new token "${firstTokenName}" has all permissions: ${secret}`]
      : [`Took over ${named(tokens, 'token')}.`],
    ...rules.length === 0 ? [] : [`Took over ${named(rules, 'rule')}.`],
    ...issuers.length === 0 ? [] : [`Took over ${named(issuers, 'issuer')}.`],
    withoutTokens
      ? 'Rules and issuers that were removed after this state apply again. Check them with: changewell rules'
      : 'Tokens, rules and issuers that were revoked after this state work again. Revoke them again, or use --without-tokens.',
    ...isPermissive ? ['Every caller has all permissions until you run: changewell auth enforce'] : [],
  ]
}

function aboutHooks ({ hooks, withoutHooks }: TakenOver): string[] {
  if (hooks.length === 0) return []
  if (withoutHooks) return [`Removed ${named(hooks, 'hook')}.`]
  return [`Took over ${named(hooks, 'hook')}. The new cluster sends its writes to them. For a copy of a cluster, use --without-hooks.`]
}

function named (names: readonly string[], noun: string): string {
  const rest = names.length > namesMax ? ` and ${names.length - namesMax} more` : ''
  return `${count(names.length, noun)}${names.length === 0 ? '' : ': '}${names.slice(0, namesMax).join(', ')}${rest}`
}
