import { useState } from 'preact/hooks'
import { countText, numberText } from '../../../lib/amounts.ts'
import { instanceLabel } from '../../../presentation/caught.ts'
import type { RolloutProgram } from '../../../presentation/responses.ts'
import {
  countedInstancesOf, countsOf, countsText, failuresFirst, fleetText, instanceCountOf, instanceStatuses, instanceNoteOf,
  isWaitingWorkload, statusCountsOf, statusOf, programText, workloadsOf, workloadText,
  type InstanceStatus, type RolloutInstance,
} from '../../../presentation/rollout-progress.ts'
import { Kind } from '../../parts/consumers.tsx'
import { Dialog } from '../../parts/dialog.tsx'
import { Table } from '../../parts/table.tsx'

const meanings: Record<InstanceStatus, string> = {
  rejected: 'refuses the new values',
  ended: 'has ended with the new values',
  unready: 'fails its probe with the new values',
  blocked: 'cannot start, and the values are not the cause',
  starting: 'has not passed its probe with the new values yet',
  picked: 'has not confirmed the new values',
  trying: 'runs with the new values',
  waiting: 'has the old values',
  untried: 'gets only the last write',
}

const firstPrograms = 36

/** A larger program has a bar instead of a square for each instance. */
const squaresMax = 80

/** The dialog of a program has the other names. */
const namedMax = 4

/** The programs that a running rollout reaches, with the state of each instance. */
export function Programs ({ programs }: { programs: RolloutProgram[] }) {
  const [isWhole, setWhole] = useState(false)
  const [chosenId, setChosenId] = useState<string>()
  const chosen = programs.find((program) => idOf(program) === chosenId)
  const counts = statusCountsOf(programs)
  const shown = failuresFirst(programs).slice(0, isWhole ? undefined : firstPrograms)
  return (
    <section aria-label='Instances'>
      <h2>{fleetText(programs)}</h2>
      <p class='instance-legend'>
        {instanceStatuses.filter((status) => counts[status] > 0).map((status) => (
          <span key={status}><i class={`instance is-${status}`} /> <b>{numberText(counts[status])} {status}</b>: {meanings[status]}</span>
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
  const { name, tenant } = program
  const instances = countedInstancesOf(program)
  const isNamed = ({ spare, state }: RolloutInstance): boolean => spare === true || (state !== 'waiting' && state !== 'untried')
  const named = [...problemsFirst(instances.filter(isNamed)), ...workloadsOf(program)].slice(0, namedMax)
  const counts = statusCountsOf([program])
  const total = instanceCountOf(countsOf([program]))
  const hasSquares = total <= squaresMax && instances.length === total
  const hasUnnamed = total > named.filter(({ spare }) => spare).length
  return (
    <li>
      <button onClick={onChoose}>
        <span class='program-name' title={programText(program)}><b>{name}</b> <span class='muted'>{tenant}</span></span>
        <span class='muted'>{hasUnnamed ? `${numberText(counts.trying)} of ${numberText(total)}` : total === 0 && 'no canary'}</span>
        {hasUnnamed && (
          <span class={hasSquares ? 'instances' : 'instances instance-bar'} role='img' aria-label={countsText(counts)}>
            {hasSquares
              ? instances.map((each, at) => <i key={at} class={`instance is-${statusOf(each)}`} title={`${each.instance}: ${statusOf(each)}`} />)
              : instanceStatuses.map((status) => counts[status] > 0 && <i key={status} class={`instance is-${status}`} style={{ flexGrow: counts[status] }} />)}
          </span>
        )}
        {named.map((each, at) => <span key={at} class='named-instance'><Name program={name} instance={each} /><State instance={each} /></span>)}
      </button>
    </li>
  )
}

function Instances ({ program, onClose }: { program: RolloutProgram, onClose: () => void }) {
  const { counts, instances } = program
  const omitted = instanceCountOf(counts) - instances.length
  return (
    <Dialog label={programText(program)} onClose={onClose}>
      <h2>{programText(program)}</h2>
      <Table
        label='Instances of the program' headings={['Instance', 'State']}
        rows={problemsFirst(instances).map((each) => [<Name key='name' program={program.name} instance={each} />, <State key='state' instance={each} />])}
      />
      {omitted > 0 && <p class='muted'>and {numberText(omitted)} more. In total: {countsText(statusCountsOf([program]))}.</p>}
    </Dialog>
  )
}

function problemsFirst (instances: RolloutInstance[]): RolloutInstance[] {
  return instanceStatuses.flatMap((status) => instances.filter((each) => statusOf(each) === status))
}

function Name ({ program, instance }: { program: string, instance: RolloutInstance }) {
  const label = instanceLabel({ name: program, instance: instance.instance })
  // The state of a job says that it is one.
  return <span title={instance.instance}>{label}{!instance.job && <Kind reporter={instance} />}</span>
}

function State ({ instance }: { instance: RolloutInstance }) {
  const reasonClass = instance.readiness?.state === 'unready' ? 'reason' : 'reason muted'
  if (isWaitingWorkload(instance)) return <span class={reasonClass}>{workloadText(instance)}</span>
  const status = statusOf(instance)
  const note = instanceNoteOf(instance)
  return (
    <span>
      <i class={`instance is-${status}`} /> {status}
      {note && <span class={reasonClass}>{note}</span>}
    </span>
  )
}
