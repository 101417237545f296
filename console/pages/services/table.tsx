import { countText, numberText } from '../../../lib/amounts.ts'
import { conditionOf, countConditions, type Consumer } from '../../../model/consumer.ts'
import { isWithin } from '../../../model/names.ts'
import type { ShownFreeze } from '../../../presentation/protection.ts'
import type { Service } from '../../api/services.ts'
import { ConsumerCounts } from '../../parts/consumers.tsx'
import { Icon } from '../../parts/icon.tsx'
import { link } from '../../parts/route.ts'
import { pastCanariesOf, toneOf, type Row, type RowRollout } from './row.ts'

/** How much of the list of instances is known. With `problems`, only healthy ones are missing. */
export type Coverage = 'loading' | 'unknown' | 'problems' | 'all'

const plainWords = { rejected: 'on earlier values', silent: 'not reporting' }

interface Props {
  groups: { service: Service, rows: Row[] }[]
  coverage: Coverage
  hasGit: boolean
}

export function ServiceTable ({ groups, coverage, hasGit }: Props) {
  return (
    <div class='panel services'>
      <table aria-label='Services'>
        <thead>
          <tr>
            <th>Service</th><th>Environment</th><th>Instances</th><th>Rollout or freeze</th>
            {hasGit && <th>Git</th>}
          </tr>
        </thead>
        {groups.map(({ service, rows }) => (
          <tbody key={service.id}>
            {rows.map((row, at) => (
              <tr key={row.tenant} class={classOf(row)}>
                {at === 0 && <Name service={service} rowCount={rows.length} />}
                <td class='environment'>{row.name}</td>
                <td><Instances instances={row.instances} coverage={coverage} /></td>
                <td class='effects'>
                  {row.freezes.map((each) => <Freeze key={each.tenant} freeze={each} row={row} />)}
                  {row.rollouts.map((each) => <Rollout key={each.id} {...each} />)}
                </td>
                {hasGit && <td class='git'><Git row={row} service={service} /></td>}
              </tr>
            ))}
          </tbody>
        ))}
      </table>
    </div>
  )
}

function classOf (row: Row): string {
  const tone = toneOf(row)
  return tone === 'quiet' ? '' : `flagged tone-${tone}`
}

function Name ({ service: { id, name }, rowCount }: { service: Service, rowCount: number }) {
  return (
    <th scope='rowgroup' rowSpan={rowCount}>
      <a href={link(['services', id])}>{name} {id !== name && <small>{id}</small>}</a>
    </th>
  )
}

function Instances ({ instances, coverage }: { instances: Consumer[], coverage: Coverage }) {
  if (coverage === 'loading') return null
  const isHealthy = (instance: Consumer): boolean => conditionOf(instance) === 'current'
  const canaries = pastCanariesOf(instances)
  const troubled = instances.filter((each) => !isHealthy(each) && !canaries.has(each))
  const healthy = instances.filter((each) => isHealthy(each) && !each.job && !each.spare)
  const hasProblems = troubled.length + canaries.size > 0
  const texts: string[] = []
  if (coverage === 'unknown') texts.push(hasProblems ? 'others unknown' : 'Unknown')
  else if (coverage === 'problems' && !hasProblems) texts.push('No problem reported')
  else if (coverage === 'all' && healthy.length > 0) texts.push(healthyText(healthy))
  else if (!hasProblems) texts.push(instances.length === 0 ? 'No instances' : 'Only jobs')
  if (canaries.size > 0) texts.push(`${numberText(canaries.size)} failed in a rollout`)
  const counts = countConditions(troubled)
  return <><ConsumerCounts counts={counts} words={plainWords} /> {texts.join(', ')}</>
}

/** Without a probe, only the arrival of the values is known. */
function healthyText (healthy: Consumer[]): string {
  const state = healthy.every(({ readiness }) => readiness !== undefined) ? 'ready' : 'running'
  const areWorkloads = healthy.every(({ workload }) => workload)
  const count = areWorkloads ? countText(healthy.length, 'workload') : numberText(healthy.length)
  return `${count} ${state}`
}

function Freeze ({ freeze: { tenant, reason }, row }: { freeze: ShownFreeze, row: Row }) {
  const isWhole = isWithin(row.tenant, tenant)
  return (
    <a class='effect' href={link(['data', isWhole ? row.tenant : tenant])}>
      <span class='signal tone-active'>
        <Icon name='snowflake' />{isWhole ? 'Frozen' : 'Partly frozen'}
      </span>{' '}
      <q>{reason}</q>
    </a>
  )
}

function Rollout ({ id, state, message, ancestor }: RowRollout) {
  const [label, style] = state === 'paused'
    ? ['Paused', 'paused tone-warning']
    : ['Rolling out', 'rolling tone-active']
  return (
    <a class='effect' href={link(['rollouts', String(id)])}>
      {ancestor === undefined
        ? <span class={`signal ${style}`}>{label}</span>
        : `${label} in ${ancestor}:`}{' '}
      {message || `#${id}`}
    </a>
  )
}

function Git ({ row: { git }, service }: { row: Row, service: Service }) {
  if (!git?.differs) return <>{git?.text}</>
  return (
    <a href={link(['services', service.id])}>
      <span class='signal unequal tone-warning'>{git.text}</span>
    </a>
  )
}
