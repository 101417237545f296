import { canary, early, parent, Script, type Setup } from '../script.ts'
import type { Run } from '../transcript.ts'

export const withRings: Setup = { processes: { [canary]: 2, [early]: 2, [parent]: 1 } }
export const onlyRing: Setup = { processes: { [canary]: 1 } }
export const withTrials: Setup = { processes: { [parent]: 4 } }

/** The run continues after `play` until all rollouts have ended. */
export function scenario (
  title: string, setup: Setup, play: (script: Script) => Promise<void>
): Run {
  return [title, async (transcript) => {
    const script = await Script.open(transcript, setup)
    await play(script)
    await script.finish()
  }]
}

/** Returns a scenario with a ring and one with a percentage. `play` gets the name of the stage. */
export function forBoth (
  title: string, play: (script: Script, stage: string) => Promise<void>
): Run[] {
  return [
    scenario(`${title}, in a ring`, withRings, (script) => play(script, 'canary')),
    scenario(`${title}, in a trial`, withTrials, (script) => play(script, '25%')),
  ]
}
