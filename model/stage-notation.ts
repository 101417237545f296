/* The notation of stages for people: `5%:10m,25%:30m:errors`. */
import { rolloutLimits, type StageRequest } from './rollout-record.ts'

/** The largest unit comes first. */
const unitSeconds = { d: 86_400, h: 3600, m: 60, s: 1 }

/**
 * Parses a list of `PERCENTAGE:DURATION[:CHECK]`, or `none`. The name of a ring can replace a percentage.
 *
 * @throws SyntaxError with a message for people
 */
export function parseStages (text: string): StageRequest[] {
  if (text.trim() === 'none') return []
  const stages = text.split(',').map((part) => parseStage(part.trim()))
  if (stages.length > rolloutLimits.stages) throw new SyntaxError(`A rollout can have at most ${rolloutLimits.stages} stages.`)
  const repeated = stages.find(({ ring }, index) => stages.findIndex((other) => other.ring === ring) < index)
  if (repeated !== undefined) throw new SyntaxError(`The stage ${repeated.ring} appears twice. Name each stage once.`)
  return stages
}

function parseStage (text: string): StageRequest {
  // The name of a ring can contain a colon.
  const [, ring, number, unit = 's', check] = /^(.+?):(\d+(?=[smhd])|0)([smhd])?(?::([a-z0-9][a-z0-9-]{0,62}))?$/.exec(text) ?? []
  if (ring === undefined) {
    throw new SyntaxError('Write each stage as PERCENTAGE:DURATION or PERCENTAGE:DURATION:CHECK, such as 5%:10m,25%:1h:errors. ' +
      'For no stages, write none.')
  }
  if (ring.includes('/')) throw new SyntaxError('Name a ring only by its last segment, such as canary for acme/production/canary.')
  const seconds = Number(number) * unitSeconds[unit as keyof typeof unitSeconds]
  if (seconds > rolloutLimits.stageSeconds) throw new SyntaxError(`A stage can last at most ${durationOf(rolloutLimits.stageSeconds)}.`)
  return { ring, seconds, ...check !== undefined && { check } }
}

/** Returns the text that `parseStages` reads. */
export function stagesText (stages: readonly StageRequest[]): string {
  const parts = stages.map(({ ring, seconds, check }) => `${ring}:${durationOf(seconds)}${check === undefined ? '' : `:${check}`}`)
  return parts.join(',') || 'none'
}

function durationOf (seconds: number): string {
  if (seconds === 0) return '0s'
  const [unit, size] = Object.entries(unitSeconds).find(([, size]) => seconds % size === 0)!
  return `${seconds / size}${unit}`
}
