/* Decides whether a checkout is newer than the commits that a tenant has got. */
import { hash } from 'node:crypto'
import type { AppliedCommit } from '../../../formats/mark/state.ts'
import { ancestorsMax, hasHistory, isAncestor, type Checkout } from './checkout.ts'

export interface Order {
  /**
   * `diverged` is a later commit that lacks the applied one, as after a force push. `later` has a later date, but the
   * clone is too shallow to show more.
   */
  result: 'newer' | 'later' | 'diverged' | 'older' | 'unknown'
  /** The id of the applied commit that the result refers to. */
  other?: string
}

const repositoriesMax = 20

export function shortId (id: string): string {
  return id.slice(0, 12)
}

/** Ancestry decides if the clone or the mark knows it. Otherwise, the dates decide. */
export function orderOf (checkout: Checkout, applied: AppliedCommit[]): Order {
  const { id, seconds, ancestors } = checkout
  const successor = applied.find(({ earlier }) => earlier.includes(shortId(id)))
  if (successor !== undefined) return { result: 'older', other: successor.id }
  const last = lastOf(checkout, applied)
  if (last === undefined || last.id === id || ancestors.includes(last.id) || isAncestor(checkout, last.id, id)) return { result: 'newer' }
  const other = last.id
  if (seconds < last.seconds || isAncestor(checkout, id, other)) return { result: 'older', other }
  if (seconds === last.seconds) return { result: 'unknown', other }
  return { result: hasHistory(checkout) ? 'diverged' : 'later', other }
}

/** Returns the list after a checkout is applied. An older checkout makes its successors new again. */
export function withCheckout (checkout: Checkout, applied: AppliedCommit[], { result }: Order): AppliedCommit[] {
  const { id, ancestors } = checkout
  const last = lastOf(checkout, applied)
  if (last?.id === id && result === 'newer') return applied
  const replaced = last !== undefined && result !== 'older' && result !== 'unknown' ? [last.id, ...last.earlier] : []
  const earlier = [...new Set([...ancestors.slice(0, ancestorsMax / 2), ...replaced].map(shortId))]
    .slice(0, ancestorsMax)
  // A date in the future would make all later commits look older.
  const seconds = Math.min(checkout.seconds, Math.floor(Date.now() / 1000))
  const others = applied.filter((each) => each !== last && !each.earlier.includes(shortId(id)))
  return [{ repository: repositoryOf(checkout), id, seconds, earlier }, ...others].slice(0, repositoriesMax)
}

/** Returns true if the job also applies commits before its own, which can be those of other teams. */
export function skipsCommits (checkout: Checkout, applied: AppliedCommit[]): boolean {
  const last = lastOf(checkout, applied)
  return last !== undefined && last.id !== checkout.id && last.id !== checkout.ancestors[0]
}

/** A repository that has moved is known by its commits. */
export function lastOf (checkout: Checkout, applied: AppliedCommit[]): AppliedCommit | undefined {
  return applied.find(({ repository }) => repository === repositoryOf(checkout)) ??
    applied.find(({ id }) => id === checkout.id || checkout.ancestors.includes(id))
}

function repositoryOf ({ repository }: Checkout): string {
  return shortId(hash('sha256', repository))
}
