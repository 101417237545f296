/* Compares what a command has said with what the consumers and the cluster really have. */
import type { CommandResult } from '../../app/command.ts'
import type { ModelConsumer, Values } from './consumers.ts'
import { tenants, type Put, type Round } from './rounds.ts'

/** The own values of each tenant. */
export type Store = Record<string, Values>

export interface Outcome extends CommandResult {
  put: Put
  /** Undefined if the outcome of the write is unknown. */
  revision: number | undefined
}

export function effectiveValues (store: Store, tenant: string): Values {
  return Object.assign({}, ...tenants.slice(0, tenants.indexOf(tenant) + 1).map((name) => store[name]))
}

/** Returns the consumers whose values a put changes. */
export function readersOf (put: Put, store: Store, consumers: ModelConsumer[]): ModelConsumer[] {
  const after = { ...store, [put.tenant]: { ...store[put.tenant], [put.key]: put.value } }
  return consumers.filter(({ tenant, collection }) => collection === 'config' && effectiveValues(after, tenant)[put.key] === put.value)
}

/** Returns the false claims about consumers. Call it as soon as the command has ended. */
export function falseClaims ({ put, code, stderr }: Outcome, round: Round, readers: ModelConsumer[]): string[] {
  const claims: string[] = []
  const isContested = round.puts.filter(({ key }) => key === put.key).length > 1
  const hadValue = readers.filter(({ journal }) => journal().some((values) => values[put.key] === put.value))
  if (code === 0) {
    for (const reader of readers) {
      const hasValue = isContested ? hadValue.includes(reader) : reader.current()?.[put.key] === put.value
      const isNamedAsIgnored = new RegExp(`^  ${reader.name} .*: (stopped reporting|failed with)`, 'm').test(stderr)
      if (!hasValue && !isNamedAsIgnored) claims.push(`exit code 0, but ${reader.name} lacks the value`)
    }
    if (put.bakes && put.value.startsWith('crash')) claims.push('exit code 0 for a value that crashes its program')
  }
  const counts = [...stderr.matchAll(/^(\d+) of \d+ consumers? ha/gm)].map(([, count]) => Number(count))
  const applied = Math.max(0, ...counts)
  // A restarted `run` can be listed twice.
  const listedTwice = round.fault === 'disturbed consumer' ? 1 : 0
  if (applied > hadValue.length + listedTwice) claims.push(`${applied} consumers counted, but only ${hadValue.length} had the value`)
  if (readers.length > 0 && stderr.includes('nothing has confirmed it') && !stderr.includes('ignored')) claims.push('live consumers were overlooked')
  const isAlone = round.fault === 'none' && round.puts.length === 1
  const isBlamed = /consumers? (rejected|failed with) revision/.test(stderr)
  if (code !== 0 && isAlone && !isBlamed) claims.push('the only write was not blamed')
  if (put.value.startsWith('good') && isBlamed) claims.push('a good write was blamed')
  if (code !== 0 && mustSucceed(round)) claims.push('a good write failed without a fault')
  if (code !== 0 && put.undoes && round.fault === 'none' && !isContested && !stderr.includes('The write was undone')) {
    claims.push('a failed write was not undone')
  }
  return claims
}

export function mustSucceed ({ fault, puts }: Round): boolean {
  const hasDistinctKeys = new Set(puts.map(({ key }) => key)).size === puts.length
  return fault === 'none' && hasDistinctKeys && puts.every(({ value }) => value.startsWith('good'))
}

/** Returns the store that the outputs of the commands describe, or null if a command does not know its outcome. */
export function claimedStore (before: Store, outcomes: Outcome[]): Store | null {
  if (outcomes.some(({ revision, stderr }) => revision === undefined || stderr.includes('may remain'))) return null
  const store = structuredClone(before)
  for (const { put, stderr } of outcomes.toSorted((a, b) => a.revision! - b.revision!)) {
    if (!stderr.includes('The write was undone')) store[put.tenant]![put.key] = put.value
  }
  return store
}
