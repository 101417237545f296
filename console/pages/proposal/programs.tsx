import { useState } from 'preact/hooks'
import { countText, numberText } from '../../../lib/amounts.ts'
import { instanceStates, type InstanceState } from '../../../model/trial.ts'
import type { RolloutProgram } from '../../../presentation/responses.ts'
import { countsOf, countsText, failuresFirst, fleetText, instanceCountOf, programText } from '../../../presentation/rollout-progress.ts'
import { Dialog } from '../../parts/dialog.tsx'
import { Table } from '../../parts/table.tsx'

const meanings: Record<InstanceState, string> = {
  rejected: 'refuses the new values',
  ended: 'has ended with the new values',
  picked: 'has not confirmed the new values',
  trying: 'runs with the new values',
  waiting: 'has the old values',
  untried: 'gets only the last write',
}

const firstPrograms = 36

/** A larger program has a bar instead of a mark for each instance. */
const marksMax = 80

/** The programs that a running rollout reaches, with the state of each instance. */
export function Programs ({ programs }: { programs: RolloutProgram[] }) {
  const [isWhole, setWhole] = useState(false)
  const [chosenId, setChosenId] = useState<string>()
  const chosen = programs.find((program) => idOf(program) === chosenId)
  const counts = countsOf(programs)
  const shown = failuresFirst(programs).slice(0, isWhole ? undefined : firstPrograms)
  return (
    <section aria-label='Instances'>
      <h2>{fleetText(programs)}</h2>
      <p class='instance-legend'>
        {instanceStates.filter((state) => counts[state] > 0).map((state) => (
          <span key={state}><i class={`instance is-${state}`} /> <b>{numberText(counts[state])} {state}</b>: {meanings[state]}</span>
        ))}
      </p>
      <ul class='programs'>
        {shown.map((program) => (
          <Program key={idOf(program)} program={program} onChoose={() => setChosenId(idOf(program))} />
        ))}
      </ul>
      {shown.length < programs.length && (
        <button class='quiet' onClick={() => setWhole(true)}>Show {countText(programs.length - shown.length, 'more program')}</button>
      )}
      {chosen !== undefined && <Instances program={chosen} onClose={() => setChosenId(undefined)} />}
    </section>
  )
}

function idOf ({ tenant, name }: RolloutProgram): string {
  return JSON.stringify([tenant, name])
}

function Program ({ program, onChoose }: { program: RolloutProgram, onChoose: () => void }) {
  const { name, tenant, counts, instances } = program
  const total = instanceCountOf(counts)
  const hasMarks = total <= marksMax && instances.length === total
  return (
    <li>
      <button onClick={onChoose}>
        <span class='program-name' title={programText(program)}><b>{name}</b> <span class='muted'>{tenant}</span></span>
        <span class='muted'>{numberText(counts.trying)} of {numberText(total)}</span>
        <span class={hasMarks ? 'instances' : 'instances instance-bar'} role='img' aria-label={countsText(counts)}>
          {hasMarks
            ? instances.map(({ instance, state }, at) => <i key={at} class={`instance is-${state}`} title={`${instance}: ${state}`} />)
            : instanceStates.map((state) => counts[state] > 0 && <i key={state} class={`instance is-${state}`} style={{ flexGrow: counts[state] }} />)}
        </span>
      </button>
    </li>
  )
}

function Instances ({ program, onClose }: { program: RolloutProgram, onClose: () => void }) {
  const { counts, instances } = program
  const omitted = instanceCountOf(counts) - instances.length
  const sorted = instanceStates.flatMap((state) => instances.filter((instance) => instance.state === state))
  return (
    <Dialog label={programText(program)} onClose={onClose}>
      <h2>{programText(program)}</h2>
      <Table
        label='Instances of the program' headings={['Instance', 'State']}
        rows={sorted.map(({ instance, state }) => [instance, <span key='state'><i class={`instance is-${state}`} /> {state}</span>])}
      />
      {omitted > 0 && <p class='muted'>and {numberText(omitted)} more. In total: {countsText(counts)}.</p>}
    </Dialog>
  )
}
