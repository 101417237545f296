/* Reads the lines `Changewell-Expect: SIGNAL` of the commits that a job applies. */
import type { AppliedCommit } from '../../../formats/mark/state.ts'
import type { Signal } from '../../../model/requests.ts'
import { parseSignals, signalAdvice } from '../../../presentation/signal-notation.ts'
import { printWarning } from '../../terminal/print-warning.ts'
import { ancestorsMax, hasHistory, type Checkout } from './checkout.ts'
import { shortId } from './commit-order.ts'
import { gitFailure, runGit } from './git.ts'

const trailerName = 'Changewell-Expect'

/** A squash moves a trailer into the middle of a message, and can indent it. Also finds typos. */
const trailerPattern = /^[ \t*-]*(changewell[-_ ]?ex[cp]\w*)(.*)$/gim

const quotedCharactersMax = 80

/**
 * Returns the signals that the new commits declare. A message on the main branch cannot be
 * corrected, so a typo only gets a warning.
 *
 * @param previous the last commit that the tenant has got
 * @param waiting the commits of earlier jobs whose changes this job writes
 */
export function readTrailers (
  checkout: Checkout, previous: AppliedCommit | undefined, waiting: string[]
): Signal[] {
  const ranges = [newCommits(checkout, previous), ...waiting.slice(0, ancestorsMax).map(withMerged)]
  const messages = new Map(ranges.flatMap((range) => messagesIn(checkout, range)))
  return [...messages].flatMap(([id, message]) => {
    const lines = [...message.matchAll(trailerPattern)]
    if (lines.length === 0 || changesOnlyOtherFolders(checkout, id)) return []
    return lines.flatMap((line) => signalsOf(line, id))
  })
}

function newCommits (checkout: Checkout, previous: AppliedCommit | undefined): string[] {
  const { path, id } = checkout
  if (previous === undefined || previous.id === id) return withMerged(id)
  // After a rewrite of the history, all commits would look new.
  const isLost = hasHistory(checkout) && runGit(path, 'cat-file', '-e', previous.id).status !== 0
  if (isLost) return withMerged(id)
  return [id, ...[previous.id, ...previous.earlier].map((applied) => `^${applied}`)]
}

/** Returns the range of one commit, with the branch that it merges. */
function withMerged (id: string): string[] {
  return [id, `^${id}^`]
}

function messagesIn ({ path }: Checkout, range: string[]): Array<[id: string, message: string]> {
  // Other clients can write the mark, so its ids must not become options.
  const revisions = range.filter((revision) => /^\^?[\da-f]+\^?$/.test(revision))
  if (revisions[0] !== range[0]) return []
  const result = runGit(path, 'rev-list', '--ignore-missing', `--max-count=${ancestorsMax}`,
    '--format=%B%x00', ...revisions, '--')
  if (result.status !== 0) {
    throw gitFailure('Git cannot read the commit messages. Nothing was written.', path, result)
  }
  const commits = result.stdout.toString().matchAll(/commit (\w+)\n([^\0]*)\0/g)
  return [...commits].map(([, id, message]) => [id!, message!])
}

/** An empty commit counts, because it can add a forgotten trailer to a pull request. */
function changesOnlyOtherFolders ({ path }: Checkout, id: string): boolean {
  const statusIn = (place: string): number | null => (
    runGit(path, 'diff-tree', '--quiet', '-r', `${id}^`, id, '--', place).status)
  return statusIn('.') === 0 && statusIn(':/') === 1
}

function signalsOf ([line, name, rest]: RegExpMatchArray, id: string): Signal[] {
  const hasName = name!.toLowerCase() === trailerName.toLowerCase() && rest!.startsWith(':')
  const found = hasName ? parseSignals(rest!.slice(1)) : null
  if (found !== null) return found
  // The subject of a commit can start with such words.
  if (name!.includes(' ') && !rest!.startsWith(':')) return []
  const advice = hasName ? signalAdvice : `Write it like "${trailerName}: refused".`
  const quoted = JSON.stringify(line.trim().slice(0, quotedCharactersMax))
  printWarning(`the line ${quoted} of commit ${shortId(id)} has no effect. ${advice}`)
  return []
}
