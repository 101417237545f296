import { nextTurn } from '../../lib/pacing/slices.ts'
import { Problem } from '../../model/problem.ts'
import { noReach, type GuardReach } from '../../model/protection.ts'
import type { Command, Outcome, SingleCommand, WriteCommand } from '../../model/types.ts'
import type { AppliedConfiguration } from '../rows/meta.ts'
import type { Cluster } from './cluster.ts'
import { neededRows, tryExecute } from './command.ts'
import { MissingRows, type Workspace } from './workspace.ts'
import { executeWrite } from './write.ts'

/** After commands with this many row operations, other work runs before the batch continues. */
const effectsPerTurn = 4096

/** A committed log entry. `command` is null for entries without a command, such as the no-op of a new leader. */
export interface CommittedEntry {
  index: number
  term: number
  command: Command | null
  /** The new Raft configuration, if the entry changes it. */
  configuration?: AppliedConfiguration
}

/** Returns the newest revision that an entry can remove from the history, or 0. */
export function lastTrimmed ({ command }: CommittedEntry): number {
  if (command?.kind === 'trim') return command.firstRevision - 1
  return command?.kind === 'trim-tenants' ? command.revisions.reduce((a, b) => Math.max(a, b), 0) : 0
}

export function commandsOf ({ command }: CommittedEntry): SingleCommand[] {
  if (command === null) return []
  return command.kind === 'writes' ? command.writes : [command]
}

/**
 * Splits a batch into runs of consecutive entries. A run can contain several writes, and entries without a command.
 * Every other entry is the only entry of its run, for two reasons. The range scans of `forget` and `trim` can miss rows
 * that earlier entries of the same run have written. A cluster command does not see the effects of earlier cluster
 * commands in the same run.
 */
export function splitRuns (batch: CommittedEntry[]): CommittedEntry[][] {
  const runs: CommittedEntry[][] = []
  let canJoin = false
  for (const applied of batch) {
    const { command, configuration } = applied
    const isPlain = configuration === undefined && (command === null || command.kind === 'write' || command.kind === 'writes')
    if (isPlain && canJoin) runs.at(-1)?.push(applied)
    else runs.push([applied])
    canJoin = isPlain
  }
  return runs
}

/** Executes a run of entries, and loads the rows that they need. Returns the outcome of each entry. */
export async function executeEntries (
  workspace: Workspace, cluster: Cluster, batch: CommittedEntry[]
): Promise<Array<Outcome | null>> {
  const outcomes: Array<Outcome | null> = []
  let pausedAt = 0
  for (const { index, term, command, configuration } of batch) {
    if (index !== workspace.position.index + 1) {
      throw new Error(`cannot apply entry ${index} after entry ${workspace.position.index}`)
    }
    workspace.position.index = index
    workspace.position.term = term
    if (configuration !== undefined) cluster.setConfiguration(workspace, configuration)
    if (command === null) {
      outcomes.push(null)
      workspace.commit()
      continue
    }
    const parts: Outcome[] = []
    for (const one of command.kind === 'writes' ? command.writes : [command]) {
      let outcome = tryExecute(workspace, cluster, one)
      while (outcome instanceof MissingRows) {
        await workspace.load(outcome)
        outcome = tryExecute(workspace, cluster, one)
      }
      parts.push(outcome)
      if (workspace.effects.length - pausedAt < effectsPerTurn) continue
      pausedAt = workspace.effects.length
      await nextTurn()
    }
    outcomes.push(command.kind === 'writes'
      ? { ok: true, branch: 'then', written: [], revision: workspace.position.revision, parts }
      : parts[0]!)
  }
  return outcomes
}

/** Returns the outcome that a write would have. Its effects are discarded, like those of a rejected write. */
export async function executeDryRun (workspace: Workspace, cluster: Cluster, write: WriteCommand): Promise<Outcome> {
  for (;;) {
    const outcome = tryExecute(workspace, cluster, write, true)
    if (!(outcome instanceof MissingRows)) return outcome
    await workspace.load(outcome)
  }
}

/** Returns the protections and freezes that a write would reach, or none if it would fail. Discards its effects. */
export async function executeReach (workspace: Workspace, write: WriteCommand): Promise<GuardReach> {
  for (;;) {
    let [found, missing]: [GuardReach, MissingRows | null] = [noReach, null]
    try {
      executeWrite(workspace, write, (reach) => {
        found = reach
        return null
      })
    } catch (error) {
      if (error instanceof MissingRows) missing = error
      else if (!(error instanceof Problem)) throw error
      // The write may have created collections.
      if (missing !== null) (missing.missing.cached ??= []).push(...neededRows(workspace.catalog, write))
    } finally {
      workspace.rollback()
    }
    if (missing === null) return found
    await workspace.load(missing)
  }
}
