import { countText, numberText } from '../../../lib/amounts.ts'
import { findFaults } from '../../../presentation/cluster-faults.ts'
import { conditionOf, conditionsIn, type ConsumerList } from '../../../model/consumer.ts'
import { get } from '../../api/call.ts'
import { readCluster } from '../../api/cluster.ts'
import { useLoaded } from '../../api/load.ts'
import { ConsumerCounts, Gaps, Name, Status, totalOf } from '../../parts/consumers.tsx'
import { Moment } from '../../parts/moment.tsx'
import { Failure, Notice } from '../../parts/notice.tsx'
import { link } from '../../parts/route.ts'
import { ageText } from '../../parts/text/format.ts'

/** Each of these requests asks all nodes. */
const updateSeconds = 10

/** The consumers that are not current. The node lists the worst ones first. */
export function ConsumerTrouble () {
  const { value, error } = useLoaded((signal) => get<ConsumerList>('consumers?limit=10', signal), [], updateSeconds)
  const list = error === undefined ? value : undefined
  return (
    <section aria-label='Consumers'>
      <div class='heading'><h2>Consumers</h2>{list !== undefined && <ConsumerCounts counts={conditionsIn(list)} />}</div>
      <Failure error={error} />
      {list !== undefined && <><Gaps list={list} /><Troubled list={list} /></>}
    </section>
  )
}

function Troubled ({ list }: { list: ConsumerList }) {
  const total = totalOf(list)
  const { current } = conditionsIn(list)
  if (total === 0) return <p class='panel empty'>No program reports yet. Replicas, changewell sync and changewell run report by default.</p>
  if (total === current) return <p class='panel empty'>No problems in the reports of {countText(total, 'consumer')}.</p>
  const troubled = list.consumers.filter((each) => conditionOf(each) !== 'current')
  const unlisted = total - current - troubled.length
  return (
    <ul class='panel items pairs'>
      {troubled.map((consumer, at) => (
        <li key={at}>
          <Name consumer={consumer} /> <Status consumer={consumer} />
          <small class='muted'>
            <a href={link(['data', consumer.tenant])}>{consumer.tenant}</a>
            {conditionOf(consumer) === 'late' && ` · ${ageText(consumer.lagSeconds)} behind`} · last report <Moment time={consumer.reportedAt} />
          </small>
        </li>
      ))}
      {unlisted > 0 && <li class='muted'>and {numberText(unlisted)} more</li>}
    </ul>
  )
}

/** Sends an administrator to Operations if a node has a problem. */
export function ClusterFaults () {
  const { value } = useLoaded((signal) => readCluster({ admin: true }, signal), [], updateSeconds)
  const [fault] = value === undefined ? [] : findFaults(value.cluster.leader, value.nodes)
  if (fault === undefined) return null
  return <Notice kind='warning'><b>{fault.problem}</b> <a class='inline' href={link(['operations'])}>Show the nodes</a></Notice>
}
