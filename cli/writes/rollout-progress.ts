import { stderr } from 'node:process'
import { escapeLine } from '../../lib/escape-controls.ts'
import { alarmOf, alarmSentences, secondTryText } from '../../presentation/requests.ts'
import type { RolloutDetails } from '../../presentation/responses.ts'
import {
  countsText, isInWaves, returningText, statusCountsOf, triedText,
} from '../../presentation/rollout-progress.ts'
import { instanceNoun } from '../terminal/instance-noun.ts'
import { printWarning } from '../terminal/print-warning.ts'
import { consumersText, currentStage, eventText, probeProblemOf } from '../terminal/rollout-text.ts'
import { durationText } from '../terminal/time.ts'
import { printNewLines, type ProblemLine } from './starting-consumers.ts'

type Stage = RolloutDetails['stages'][number]
type Event = RolloutDetails['events'][number]

/** The result of the wait has the reason of these events. */
const finalEvents = [
  'aborted', 'undone', 'unconfirmed', 'rejected', 'withdrawn', 'outdated', 'expired',
]

/** On a terminal, the next line says what these events of the cluster mean. */
const impliedEvents = ['started', 'stage-started', 'stage-confirmed', 'aborted', 'undone']

/**
 * Prints only what is new, so that the log of a pipeline stays short. A terminal gets plain words,
 * and a pipe the names of the API.
 */
export class RolloutProgress {
  /** The labels of the stages: the name of a ring, or a percentage. */
  readonly #skipped = new Set<string>()
  readonly #probeProblems = new Set<string>()
  readonly #starting = new Set<string>()
  #eventCount = 0
  #status = ''
  #isFailing = false

  /** @param starting the consumers that the watch of the last write waits for */
  show (rollout: RolloutDetails, starting: ProblemLine[]): void {
    const { state, isWatched, returning } = rollout
    this.#isFailing = false
    this.#showEvents(rollout)
    this.#showSkipped(rollout)
    if (state === 'open') this.#showStatus(state, 'waiting for an approval')
    else if (returning !== undefined) this.#showStatus(`${returning}`, returningText(returning))
    else if (isWatched) this.#showStatus(state, watchingText())
    else if (state === 'running') this.#showRunning(rollout)
    if (state === 'running') this.#showProbeProblems(rollout)
    printNewLines(starting, this.#starting)
  }

  showFailure ({ message }: Error): void {
    if (!this.#isFailing) printWarning(`${message} Retrying.`)
    this.#isFailing = true
  }

  #showEvents (rollout: RolloutDetails): void {
    const { events } = rollout
    for (const event of events.slice(this.#eventCount)) {
      const { reason, ...withoutReason } = event
      const shown = finalEvents.includes(event.type) ? withoutReason : event
      const line = stderr.isTTY
        ? alarmPauseText(event, rollout) ?? plainEventText(shown)
        : eventText(shown)
      if (line !== null) stderr.write(`${line}\n`)
    }
    this.#eventCount = events.length
  }

  #showSkipped (rollout: RolloutDetails): void {
    for (const stage of rollout.stages) {
      const { state, ring: label } = stage
      if (state !== 'skipped' || this.#skipped.has(label)) continue
      // The results of the programs say more. Only a rollout before cluster version 6 lacks them.
      if (stage.percent !== undefined && rollout.results !== undefined) continue
      this.#skipped.add(label)
      printWarning(`the stage ${escapeLine(label)} was skipped: ${causeOfSkip(stage, rollout)}.`)
    }
  }

  #showRunning (rollout: RolloutDetails): void {
    const stage = currentStage(rollout.stages)
    if (stage === undefined && !isInWaves(rollout)) return
    const text = (stderr.isTTY && plainStepText(rollout, stage)) || stepText(rollout, stage)
    if (stage === undefined) return this.#showStatus(text, text)
    const { ring: label, state, secondsLeft } = stage
    const minutesLeft = Math.max(1, Math.ceil(secondsLeft / 60))
    // In a large fleet, the counts change all the time.
    const status = state === 'baking' ? `${label} ${minutesLeft}` : text
    this.#showStatus(status, `${text}, ${durationText(secondsLeft)} left`)
  }

  /** A bad value looks like a slow start for minutes. Only the reason shows the difference. */
  #showProbeProblems ({ programs = [] }: RolloutDetails): void {
    printNewLines(programs.flatMap((each) => probeProblemOf(each) ?? []), this.#probeProblems)
  }

  /** @param status the line is omitted while this text stays the same */
  #showStatus (status: string, line: string): void {
    if (status !== this.#status) stderr.write(`  ${line}\n`)
    this.#status = status
  }
}

/** Returns undefined unless the requests of a program have caused this pause. */
function alarmPauseText (event: Event, { requests = [] }: RolloutDetails): string | undefined {
  const alarm = event.type === 'paused' ? alarmOf({ ...event, requests }) : undefined
  if (alarm === undefined) return undefined
  const lines = [...alarmSentences(alarm), secondTryText].map((line) => `  ${escapeLine(line)}`)
  return ['Paused after an alarm.', ...lines].join('\n')
}

/** Returns null if the event needs no line. */
function plainEventText (event: Event): string | null {
  const { type, ring: label, identity, reason } = event
  if (identity !== undefined || reason !== undefined) return eventText(event)
  if (type === 'stage-passed') return `Stage ${escapeLine(label!)} has passed.`
  if (type === 'resumed') return 'The rollout continues.'
  if (type === 'finished') return 'The change is stored.'
  return impliedEvents.includes(type) ? null : eventText(event)
}

function watchingText (): string {
  return stderr.isTTY ? 'watching all instances' : 'watching the last write'
}

/** @param stage undefined during the waves */
function stepText ({ programs = [] }: RolloutDetails, stage: Stage | undefined): string {
  const statuses = countsText(statusCountsOf(programs))
  const instances = statuses === '' ? '' : `, instances: ${statuses}`
  if (stage === undefined) return `the rest follows in waves${instances}`
  const inRings = `, ${instanceNoun(stderr)}s: ${consumersText(stage)}`
  const counts = stage.percent === undefined ? inRings : instances
  return `${escapeLine(stage.ring)}: ${stage.state}${counts}`
}

/** Like `stepText`. Returns null while no instance has the change. */
function plainStepText (rollout: RolloutDetails, stage: Stage | undefined): string | null {
  const tried = triedText(rollout.programs ?? [])
  if (tried === undefined) return null
  if (stage === undefined) return `the change has reached ${tried}`
  const action = stage.state === 'baking' ? 'watching' : 'waiting for'
  return `stage ${escapeLine(stage.ring)}: ${action} ${tried}`
}

function causeOfSkip ({ percent }: Stage, rollout: RolloutDetails): string {
  const hasLastWrite = rollout.revision !== undefined
  if (hasLastWrite && isCutShort(rollout)) return 'a person has finished the rollout'
  return percent === undefined
    ? `no ${instanceNoun(stderr)} there would get the values`
    : 'no running program could try the values'
}

function isCutShort ({ events, stages }: RolloutDetails): boolean {
  const isFinishedByPerson = events.some(({ type, identity }) => (
    type === 'finished' && identity !== undefined))
  const hasStarted = (stage: Stage): boolean => events.some((event) => event.ring === stage.ring)
  const skipsStartedStage = stages.some((stage) => stage.state === 'skipped' && hasStarted(stage))
  return isFinishedByPerson || skipsStartedStage
}
