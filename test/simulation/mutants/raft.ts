import type { Mutant } from './mutant.ts'

/** Bugs in the Raft core and its driver. */
export const raftMutants: readonly Mutant[] = [
  {
    name: 'a longer log wins regardless of its last term',
    mistake: 1,
    edits: [{
      file: 'plugins/raft/core/log.ts',
      find: 'return last.term > own.term || (last.term === own.term && last.index >= own.index)',
      replace: 'return last.index >= own.index',
    }],
    seed: 1,
  },
  {
    name: 'a vote compares only the commit index',
    mistake: 1,
    edits: [{
      file: 'plugins/raft/core/election.ts',
      find: 'raft.log.isUpToDate({ index, term: logTerm })',
      replace: '(index >= raft.log.committed || logTerm > raft.term)',
    }],
    seed: 1,
  },
  {
    name: 'a node votes twice in a term',
    mistake: 2,
    edits: [{
      file: 'plugins/raft/core/election.ts',
      find: '(raft.vote === null && raft.leader === null)',
      replace: 'raft.leader === null',
    }],
    seed: 1,
  },
  {
    name: 'a restart loses the vote',
    mistake: 2,
    edits: [{
      file: 'plugins/raft/core/state.ts',
      find: 'this.vote = options.hardState.vote',
      replace: 'this.vote = null',
    }],
    seed: 1,
  },
  {
    name: 'messages reveal a new term before it is durable',
    mistake: 2,
    edits: [{
      file: 'plugins/raft/runtime/driver.ts',
      find: 'if (this.#pendingTerms > 0 || this.#heldMessages.length === 0) return',
      replace: 'if (this.#heldMessages.length === 0) return',
    }],
    seed: 1,
  },
  {
    name: 'entries are acknowledged before they are durable',
    mistake: 3,
    edits: [{
      file: 'plugins/raft/core/state.ts',
      find: 'const needsDurability = message.type === \'append-response\' || message.type',
      replace: 'const needsDurability = message.type',
    }],
    seed: 1,
  },
  {
    name: 'a vote is sent before it is durable',
    mistake: 3,
    edits: [{
      file: 'plugins/raft/core/state.ts',
      find: ' || message.type === \'vote-response\' ||',
      replace: ' ||',
    }],
    seed: 9,
  },
  {
    name: 'a leader counts its own copy before it is durable',
    mistake: 3,
    edits: [{
      file: 'plugins/raft/core/state.ts',
      find: 'if (needsDurability) this.responses',
      replace: 'if (needsDurability && message.to !== this.id) this.responses',
    }],
    seed: 3,
  },
  {
    name: 'a restart commits the whole log',
    mistake: 4,
    edits: [{
      file: 'plugins/raft/core/state.ts',
      find: 'this.log.commitTo(options.hardState.commit)',
      replace: 'this.log.commitTo(this.log.lastIndex)',
    }],
    seed: 1,
  },
  {
    name: 'the commit index is stored before the entries',
    mistake: 4,
    edits: [{
      file: 'plugins/raft/runtime/driver.ts',
      find: 'Math.min(hardState.commit, this.core.durableIndex)',
      replace: 'hardState.commit',
    }],
    seed: 1,
  },
  {
    name: 'a follower commits entries that no append verified',
    mistake: 5,
    edits: [{
      file: 'plugins/raft/core/follower.ts',
      find: 'log.commitTo(Math.min(commit, verified))',
      replace: 'log.commitTo(Math.min(commit, log.lastIndex))',
    }, {
      // This edit alone causes no error. Without this edit, the leader finds the conflict at once, which hides the bug.
      file: 'plugins/raft/core/progress.ts',
      find: 'Math.min(rejected, hint + 1)',
      replace: 'Math.min(rejected, Math.max(hint, 1))',
    }],
    seed: 52,
  },
  {
    name: 'a follower commits entries beyond the commit index of a heartbeat',
    mistake: 5,
    edits: [{
      file: 'plugins/raft/core/follower.ts',
      find: 'raft.log.commitTo(commit)',
      replace: 'raft.log.commitTo(Math.min(raft.log.lastIndex, Math.max(commit, raft.log.committed + 1)))',
    }],
    seed: 1,
  },
  {
    name: 'no-op entries are not applied',
    mistake: 6,
    edits: [{
      file: 'plugins/raft/runtime/driver.ts',
      find: 'const entries = committed.slice(from, to)',
      replace: 'const entries = committed.slice(from, to).filter(({ data }, at) => data.length > 0 || from + at + 1 === to)',
    }],
    seed: 1,
  },
  {
    name: 'entries are applied again after a restart',
    mistake: 6,
    edits: [{
      file: 'plugins/raft/core/log.ts',
      find: 'const start = Math.max(applied, storage.firstIndex - 1)',
      replace: 'const start = storage.firstIndex - 1',
    }],
    seed: 1,
  },
  {
    name: 'entries of earlier terms are committed by counting copies',
    mistake: 7,
    edits: [{
      file: 'plugins/raft/core/replication.ts',
      find: ' || raft.log.term(index) !== raft.term) return false',
      replace: ') return false',
    }],
    seed: 6,
  },
  {
    name: 'a new leader appends no entry of its own',
    mistake: 7,
    edits: [{
      file: 'plugins/raft/core/leader.ts',
      find: '  appendProposed(raft, [{ type: entryTypes.command, data: Buffer.alloc(0) }])\n',
      replace: '',
    }],
    seed: 1,
  },
  {
    name: 'a leader without a quorum does not step down',
    mistake: 8,
    edits: [{
      file: 'plugins/raft/core/leader.ts',
      find: 'if (raft.options.checkQuorum) checkQuorum(raft)',
      replace: '',
    }],
    seed: 1,
  },
  {
    name: 'a leader ignores a higher term',
    mistake: 8,
    edits: [{
      file: 'plugins/raft/core/core.ts',
      find: '  raft.becomeFollower(term, isFromLeader(message) ? from : null)\n  return true',
      replace: '  if (!raft.isLeader) raft.becomeFollower(term, isFromLeader(message) ? from : null)\n  return true',
    }],
    seed: 6,
  },
  {
    name: 'a second configuration change starts while one is pending',
    mistake: 9,
    edits: [{
      file: 'plugins/raft/core/leader.ts',
      find: 'if (raft.pendingChangeIndex > raft.log.applied) {',
      replace: 'if (raft.pendingChangeIndex > Infinity) {',
    }],
    seed: 6,
  },
  {
    name: 'a new leader ignores pending configuration changes',
    mistake: 9,
    edits: [{
      file: 'plugins/raft/core/leader.ts',
      find: 'raft.pendingChangeIndex = raft.log.lastIndex\n',
      replace: 'raft.pendingChangeIndex = 0\n',
    }],
    seed: 14,
  },
  {
    name: 'a node campaigns with an unapplied configuration change',
    mistake: 9,
    edits: [{
      file: 'plugins/raft/core/election.ts',
      find: 'return entries === undefined || entries.some(({ type }) => type === entryTypes.configuration)',
      replace: 'return entries === undefined && raft.id === \'\'',
    }],
    seed: 150,
  },
  {
    name: 'a new leader does not end a joint configuration',
    mistake: 9,
    edits: [{
      file: 'plugins/raft/core/leader.ts',
      find: 'raft.log.applied < raft.pendingChangeIndex) return',
      replace: 'raft.log.applied < raft.pendingChangeIndex ||\n    raft.log.term(raft.pendingChangeIndex) !== raft.term) return',
    }],
    seed: 38,
  },
  {
    name: 'several members change without a joint configuration',
    mistake: 9,
    edits: [{
      file: 'plugins/raft/core/configuration.ts',
      find: 'if (needsJoint(change)) return enterJoint(configuration, change.changes, change.transition !== \'explicit\')',
      replace: 'if (needsJoint(change)) return changeAll(configuration, change.changes)',
    }],
    seed: 65,
  },
  {
    name: 'only the new voters of a joint configuration count',
    mistake: 9,
    edits: [{
      file: 'plugins/raft/core/quorum.ts',
      find: 'return Math.min(majorityIndex(voters, acked), majorityIndex(votersOutgoing, acked))',
      replace: 'return majorityIndex(voters, acked)',
    }],
    seed: 2,
  },
  {
    name: 'learners campaign',
    mistake: 10,
    edits: [{
      file: 'plugins/raft/core/state.ts',
      find: 'return own !== undefined && !own.learner && !this.log.restoring',
      replace: 'return own !== undefined && !this.log.restoring',
    }],
    seed: 1,
  },
  {
    name: 'a follower that needs compacted entries gets no snapshot',
    mistake: 12,
    edits: [{
      file: 'plugins/raft/core/replication.ts',
      find: 'return sendSnapshot(raft, to, progress)',
      replace: 'return false',
    }],
    seed: 1,
  },
  {
    name: 'a failed snapshot transfer is not retried',
    mistake: 12,
    edits: [{
      file: 'plugins/raft/core/leader.ts',
      find: '  if (!arrived) progress.pendingSnapshot = 0\n',
      replace: '  if (!arrived) return\n',
    }],
    seed: 65,
  },
  {
    name: 'a write gets the outcome of another write',
    mistake: 14,
    edits: [{
      file: 'plugins/raft/runtime/driver.ts',
      find: 'proposedTerm === term ? {',
      replace: 'proposedTerm <= term ? {',
    }],
    seed: 5,
  },
  {
    name: 'a new leader serves reads before it commits an entry',
    mistake: 15,
    edits: [{
      file: 'plugins/raft/core/leader.ts',
      find: 'if (raft.hasCommittedInTerm) startRead(raft, request)',
      replace: 'if (raft.term > 0) startRead(raft, request)',
    }],
    seed: 145,
  },
  {
    name: 'a leader serves reads without asking a quorum',
    mistake: 15,
    edits: [{
      file: 'plugins/raft/core/leader.ts',
      find: 'if (isQuorum || hasLease) {',
      replace: 'if (isQuorum || hasLease || raft.isLeader) {',
    }],
    seed: 644,
  },
  {
    name: 'read ids repeat after a restart',
    mistake: 15,
    edits: [{
      file: 'plugins/raft/core/core.ts',
      find: '{options.incarnation}',
      replace: '{options.incarnation.length}',
    }],
    seed: 1,
  },
  {
    name: 'reads are served before their index is applied',
    mistake: 15,
    edits: [{
      file: 'plugins/raft/runtime/driver.ts',
      find: 'if (index <= applied) this.#io.readConfirmed(context)\n      return index > applied',
      replace: 'this.#io.readConfirmed(context)\n      return index > Infinity + applied',
    }],
    seed: 2,
  },
  {
    name: 'a pre-candidate does not forget its leader',
    mistake: 16,
    edits: [{
      file: 'plugins/raft/core/election.ts',
      find: '  raft.votes = new Map()\n  raft.leader = null\n  raft.enterRole(\'pre-candidate\')',
      replace: '  raft.votes = new Map()\n  raft.enterRole(\'pre-candidate\')',
    }],
    seed: 2,
  },
  {
    name: 'a promoted learner does not vote until it applied its promotion',
    mistake: 17,
    edits: [{
      file: 'plugins/raft/core/election.ts',
      find: 'const granted = canVote && ',
      replace: 'const granted = canVote && raft.promotable && ',
    }],
    seed: 26,
  },
  {
    name: 'leadership is transferred to a learner',
    mistake: 17,
    edits: [{
      file: 'plugins/raft/core/leader.ts',
      find: 'if (progress.learner || to === raft.transferee) return',
      replace: 'if (to === raft.transferee) return',
    }],
    seed: 83,
  },
  {
    name: 'a leadership transfer never times out',
    mistake: 18,
    edits: [{
      file: 'plugins/raft/core/leader.ts',
      find: '    abortTransfer(raft)\n    leaveJointIfReady(raft)\n',
      replace: '    leaveJointIfReady(raft)\n',
    }],
    seed: 221,
  },
  {
    name: 'an append without a conflict deletes later entries',
    mistake: 19,
    edits: [{
      file: 'plugins/raft/core/log.ts',
      find: 'const firstNew = entries.findIndex(({ index, term }) => this.term(index) !== term)',
      replace: 'const firstNew = entries.length - 1 < 0 ? -1 : 0',
    }],
    seed: 1,
  },
  {
    name: 'a leader counts acknowledgements from earlier terms',
    mistake: 19,
    edits: [{
      file: 'plugins/raft/core/core.ts',
      find: 'if (isForwarded(message) || term === raft.term) return true',
      replace: 'if (isForwarded(message) || term === raft.term || (type === \'append-response\' && term < raft.term)) return true',
    }],
    seed: 357,
  },
  {
    name: 'replaced entries count as persisted',
    mistake: 19,
    // The mutant removes both checks, because either check alone prevents almost all effects of the bug.
    edits: [{
      file: 'plugins/raft/core/log.ts',
      find: 'if (index < this.offset || this.#entries[index - this.offset]?.term !== term) return',
      replace: 'if (index < this.offset || term < 0) return',
    }, {
      file: 'plugins/raft/core/core.ts',
      find: 'if (last !== null && term === this.#raft.term) log.stableTo(last)',
      replace: 'if (last !== null && term > 0) log.stableTo(last)',
    }],
    seed: 8,
  },
  {
    name: 'a leader with a stalled disk does not step down',
    mistake: 21,
    edits: [{
      file: 'plugins/raft/runtime/driver.ts',
      find: 'if (this.isDiskStalled) this.core.stepDown()\n    else this.core.tick()',
      replace: 'this.core.tick()',
    }],
    seed: 1,
  },
]
