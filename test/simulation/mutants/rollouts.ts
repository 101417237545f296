import type { Mutant } from './mutant.ts'

const watch = 'model/verdict/watch.ts'
const step = 'storage/apply/proposal-step.ts'

/** Bugs in rollouts. */
export const rolloutMutants: readonly Mutant[] = [
  {
    name: 'a new leader repeats a step of a rollout',
    mistake: 26,
    edits: [{
      file: 'plugins/features/delivery/rollouts/run.ts',
      find: 'const phase = phaseOf(this.#record, facts, tracker)',
      replace: `const phase = phaseOf(this.#record, facts, tracker)
        if (phase.name === 'baking' && !this.hasConfirmed) phase.name = 'confirmed'
        if (phase.name === 'confirmed') this.hasConfirmed = true`,
    }],
    seed: 10,
    invariant: 'order of steps',
  },
  {
    name: 'a delayed step ignores the version of its rollout',
    mistake: 26,
    edits: [{ file: step, find: 'record?.version !== version', replace: 'record === undefined' }],
    seed: 64,
    invariant: 'order of steps',
  },
  {
    name: 'a stalled old leader advances a rollout',
    mistake: 26,
    edits: [{ file: step, find: 'step.term !== position.term', replace: 'false' }],
    seed: 640,
    invariant: 'no step of an old leader',
  },
  {
    name: 'the abort of a rollout removes the override of another caller',
    mistake: 27,
    edits: [{
      file: step,
      find: '...overrideDeletions(workspace, rollout!),',
      // Selects the overrides by the names of their keys, and not by the lease.
      replace: `...!isAbort ? overrideDeletions(workspace, rollout) : rollout.stages.flatMap(({ rings: [ring] }) => (
        [...workspace.catalog.tenantById(ring.id).collections.values()].flatMap(({ id, name }) => ['contested', 'undisturbed']
          .filter((key) => workspace.keyState({ tenant: ring.id, collection: id, key }).dataBytes > 0)
          .map((key) => ({ type: 'delete', tenant: ring.name, collection: name, key }))))),`,
    }],
    seed: 208,
    invariant: 'overrides of others stay',
  },
  {
    name: 'the pause of a rollout counts as baking',
    mistake: 27,
    edits: [
      { file: watch, find: 'this.#bakingAt = null\n  }', replace: '}' },
      { file: watch, find: 'this.#bakingAt = null\n    this.#endedAt = null', replace: 'this.#endedAt = null' },
    ],
    seed: 244,
    invariant: 'full baking time',
  },
  {
    name: 'the undo of a last write overwrites a later write',
    mistake: 27,
    edits: [{ file: 'plugins/features/delivery/rollouts/last-write.ts', find: 'compare: undo.compare,', replace: '' }],
    seed: 226,
    invariant: 'later writes stay',
  },
  {
    name: 'the watch of a last write ends with the first confirmation',
    mistake: 27,
    edits: [{ file: watch, find: "this.#phase === 'confirming' && this.#plan.bakeMs > 0", replace: 'false' }],
    seed: 46,
    invariant: 'result of the watch',
  },
  {
    name: 'a node that does not respond causes the undo of a last write',
    mistake: 27,
    edits: [{ file: 'model/rollout/decide.ts', find: "if (result === 'bad')", replace: "if (result === 'bad' || guarded.gaps.length > 0)" }],
    seed: 244,
    invariant: 'result of the watch',
  },
]
