import { useState } from 'preact/hooks'
import { countText, numberText, shortList } from '../../../lib/amounts.ts'
import {
  percentText, shareSignals, type ProgramRequests, type RequestCounts, type Signal,
} from '../../../model/requests.ts'
import { programText } from '../../../presentation/rollout-progress.ts'

interface Props {
  programs: ProgramRequests[]
  expect: Signal[] | undefined
  /** False for the figures of a result. */
  isLive: boolean
}

const firstPrograms = 4

/** The bars of a program end at its largest share, or here, so that noise stays small. */
const scaleMin = 0.1

/** The number of requests shows the signal `idle`. */
const columns: Array<[Signal, heading: string]> = [
  ['idle', 'Requests'], ['failed', 'Failed'], ['refused', 'Refused'], ['slow', 'Slow'],
]

const sides = [['with', 'With the change'], ['without', 'Without it']] as const

/** Draws the requests of the instances with the change beside those of the others. */
export function Requests ({ programs, expect = [], isLive }: Props) {
  const [isWhole, setWhole] = useState(false)
  const busy = programs.filter(hasTraffic).toSorted((one, other) => rankOf(one) - rankOf(other))
  const quiet = programs.filter((program) => !hasTraffic(program))
  const shown = isWhole ? busy : busy.slice(0, firstPrograms)
  return (
    <section aria-label='Requests' class='requests'>
      <h2>Requests with the change and without it</h2>
      {shown.length > 0 && (
        <div class='panel scroll' tabIndex={0} role='region' aria-label='Requests of each program'>
          <table>
            <thead>
              <tr>
                <th scope='col'>Program</th>
                <th scope='col'>Instances</th>
                {columns.map(([signal, heading]) => (
                  <th key={signal} scope='col'>
                    {heading}{expect.includes(signal) && <> <span class='badge'>expected</span></>}
                  </th>
                ))}
              </tr>
            </thead>
            {shown.map((each) => <Program key={programText(each)} program={each} isLive={isLive} />)}
          </table>
        </div>
      )}
      {shown.length < busy.length && (
        <button class='quiet' onClick={() => setWhole(true)}>
          Show {countText(busy.length - shown.length, 'more program')}
        </button>
      )}
      {quiet.length > 0 && (
        <p class='muted'>No traffic{isLive && ' yet'}: {shortList(quiet.map(programText))}.</p>
      )}
    </section>
  )
}

function Program ({ program, isLive }: { program: ProgramRequests, isLive: boolean }) {
  const { name, tenant, alarm } = program
  const shares = sides.flatMap(([side]) => shareSignals.map((each) => shareOf(program[side], each)))
  const scale = Math.max(scaleMin, ...shares)
  const alarmClass = (side: string, signal: Signal): string | undefined => (
    side === 'with' && signal === alarm ? 'is-alarm' : undefined)
  return (
    <tbody>
      {sides.map(([side, label]) => (
        <tr key={side} class={side}>
          {side === 'with' && (
            <th scope='rowgroup' rowSpan={2}>
              <b>{name}</b> {alarm && <span class='pill tone-bad'>alarm: {alarm}</span>}
              <span class='muted'>{tenant}</span>
            </th>
          )}
          <th scope='row'>{label}</th>
          <td class={alarmClass(side, 'idle')}>{numberText(program[side].total)}</td>
          {program[side].total === 0
            ? <td colSpan={3} class='muted'>None counted{isLive && ' yet'}</td>
            : shareSignals.map((signal) => (
              <td key={signal} class={alarmClass(side, signal)}>
                <Share part={program[side][signal]} total={program[side].total} scale={scale} />
              </td>
            ))}
        </tr>
      ))}
    </tbody>
  )
}

function Share ({ part, total, scale }: { part: number, total: number, scale: number }) {
  return (
    <span class='share'>
      <span class='share-bar' aria-hidden='true'>
        {part > 0 && <i style={{ width: `${100 * part / total / scale}%` }} />}
      </span>
      <span>{percentText(part, total)}{part > 0 && ` (${numberText(part)})`}</span>
    </span>
  )
}

function hasTraffic (program: ProgramRequests): boolean {
  return program.with.total + program.without.total > 0
}

function shareOf (counts: RequestCounts, signal: keyof RequestCounts): number {
  return counts.total === 0 ? 0 : counts[signal] / counts.total
}

/** A shortened list must have the suspects. Few ranks keep the rows in place between updates. */
function rankOf (program: ProgramRequests): number {
  if (program.alarm !== undefined) return 0
  const looksWorse = shareSignals.some((signal) => (
    shareOf(program.with, signal) > 2 * shareOf(program.without, signal) + 0.01))
  if (looksWorse) return 1
  return program.with.total > 0 ? 2 : 3
}
