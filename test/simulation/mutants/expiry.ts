import type { Mutant } from './mutant.ts'

/** Bugs in the expiry of keys and leases. */
export const expiryMutants: readonly Mutant[] = [
  {
    name: 'a stalled old leader ends leases that the new leader has renewed',
    mistake: 23,
    edits: [{ file: 'storage/apply/expiry.ts', find: 'command.term !== position.term', replace: 'false' }],
    seed: 157,
    invariant: 'no early end of a lease',
  },
  {
    name: 'a deposed leader confirms a renewal',
    mistake: 23,
    edits: [{ file: 'plugins/expiry/expirer.ts', find: 'await this.#options.readBarrier()', replace: '' }],
    seed: 85,
    invariant: 'no early end of a lease',
  },
  {
    name: 'a leader renews a lease whose end it has proposed',
    mistake: 23,
    edits: [{ file: 'plugins/expiry/expirer.ts', find: '!term.timers.ended.has(id)', replace: 'true' }],
    seed: 4,
    invariant: 'no early end of a lease',
  },
  {
    name: 'the next leader does not learn that a lease was renewed',
    mistake: 23,
    edits: [{ file: 'plugins/expiry/expirer.ts', find: 'lease.term === term.term', replace: 'true' }],
    seed: 22,
    invariant: 'no early end of a lease',
  },
  {
    name: 'each election restarts the time of all leases',
    mistake: 24,
    edits: [{ file: 'plugins/expiry/lease-timers.ts', find: 'startAfter(lease.term)', replace: 'termStarts.at(-1)' }],
    seed: 4,
    invariant: 'no endless life',
  },
  {
    name: 'an expiry deletes a newer value',
    mistake: 25,
    edits: [{
      file: 'storage/apply/expiry.ts',
      find: "expiry !== undefined && 'deadline' in expiry && expiry.deadline === due.deadline",
      replace: 'workspace.keyState(due).dataBytes > 0',
    }, {
      // The newer value may have no expiry.
      file: 'storage/apply/expiry.ts',
      find: 'const { previousJson } = expiry',
      replace: 'const previousJson = expiry?.previousJson',
    }],
    seed: 13,
    invariant: 'newer values',
  },
  {
    name: 'a new leader continues its own expiry clock',
    mistake: 25,
    edits: [{ file: 'plugins/raft/runtime/expiry-clock.ts', find: 'this.#database.applied.term !== this.#ownTerm', replace: 'false' }],
    seed: 211,
    invariant: 'no early expiry',
  },
]
