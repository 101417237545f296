import type { Mutant } from './mutant.ts'

const run = 'plugins/features/delivery/rollouts/run.ts'
const step = 'storage/apply/proposal-step.ts'

/** Bugs in trials. A trial that reaches the disk is in test/delivery/model/copy-on-disk.test.ts. */
export const trialMutants: readonly Mutant[] = [
  {
    name: 'a new leader picks the percentage of a stage again',
    mistake: 28,
    edits: [
      { file: run, find: '    this.#term = term\n', replace: '    this.#term = term; this.factor = record.rollout.trial ? 2 : 1\n' },
      { file: run, find: 'const trial = view.fillPlaces()', replace: 'view.factor = this.factor; const trial = view.fillPlaces()' },
      {
        file: 'plugins/features/delivery/rollouts/audiences/trial.ts',
        find: '(confirming, stage)',
        replace: '(confirming, { ...stage, percent: this.#view.factor * stage.percent })',
      },
    ],
    seed: 17,
    invariant: 'size of waves',
  },
  {
    name: 'the confirmation of an earlier trial counts',
    mistake: 28,
    edits: [{ file: 'plugins/features/delivery/trials/trial-view.ts', find: 'partsOf(trial).includes(this.part!)', replace: 'trial !== undefined' }],
    seed: 305,
    invariant: 'confirmed waves',
  },
  {
    name: 'a trial shows a value of an unshared collection',
    mistake: 29,
    edits: [{ file: 'storage/plan/pending-write.ts', find: '(shared || seesAll)', replace: '(shared || seesAll || values.size > 0)' }],
    seed: 17,
    invariant: 'readable differences',
  },
  {
    name: 'a trial ignores a later override',
    mistake: 29,
    edits: [{ file: 'plugins/features/delivery/trials/effects.ts', find: 'if (effect.learn(change))', replace: 'if (false)' }],
    seed: 107,
    invariant: 'readable differences',
  },
  {
    name: 'a trial changes without a revision',
    mistake: 29,
    edits: [
      { file: step, find: 'servedTrialOf(rollout)?.steps !== servedTrialOf(record.rollout)?.steps', replace: '!servedTrialOf(rollout) !== !servedTrialOf(record.rollout)' },
      { file: 'plugins/features/delivery/trials/delivery.ts', find: 'isDue: () => {', replace: 'isDue: () => { this.#readTrials()' },
    ],
    seed: 17,
    invariant: 'fresh revision',
  },
  {
    name: 'the retry of a rollout leaves its overrides',
    mistake: 29,
    edits: [{ file: step, find: 'isRolling(step) && !isRetry(step)', replace: 'isRolling(step)' }],
    seed: 431,
    invariant: 'no override left',
  },
]
