import { useRef } from 'preact/hooks'
import { findFaults, listPlugins } from '../../../presentation/cluster-faults.ts'
import { describeNoProblems, listRisks } from '../../../presentation/cluster-risks.ts'
import { describeTolerance } from '../../../presentation/cluster-tolerance.ts'
import { describeUpgrade, findUpgrade } from '../../../presentation/cluster-upgrade.ts'
import type { ConsumerList } from '../../../model/consumer.ts'
import { findConsumerFaults } from '../../../presentation/consumer-faults.ts'
import { call, get } from '../../api/call.ts'
import { useCaller } from '../../api/caller.ts'
import { readCluster } from '../../api/cluster.ts'
import { ageText } from '../../parts/text/format.ts'
import { bytesText, countText, numberText } from '../../../lib/amounts.ts'
import { useLoaded } from '../../api/load.ts'
import { samplesOf, sumOf } from '../../api/metrics.ts'
import { Chart, chartValuesMax } from '../../parts/chart.tsx'
import { Failure, Notice } from '../../parts/notice.tsx'
import { Table } from '../../parts/table.tsx'

const updateSeconds = 2
/** A list of consumers asks all nodes. */
const consumerSeconds = 10
/** Certificates that expire earlier cause a warning. */
const expiryDaysMin = 14

const healthHeadings = ['Entries behind', 'Last seen', 'Version', 'Data', 'Free disk']

interface Point {
  time: number
  revision: number
  requests: number
  readers: number
}

/** The state of the cluster: problems of nodes and consumers, load and certificates. */
export function ClusterSection () {
  const caller = useCaller()
  const points = useRef<Point[]>([])
  const { value, error } = useLoaded(async (signal) => {
    const [{ cluster, nodes }, metrics] = await Promise.all([
      readCluster(caller, signal),
      caller.metrics ? call('metrics', { signal }).then((response) => response.text()) : '',
    ])
    const point = {
      time: performance.now() / 1000,
      revision: cluster.revision,
      requests: sumOf(metrics, 'changewell_http_requests_total'),
      readers: sumOf(metrics, 'changewell_feed_streams') + sumOf(metrics, 'changewell_feed_blocked_readers'),
    }
    points.current = [...points.current, point].slice(-chartValuesMax - 1)
    return { cluster, nodes, metrics }
  }, [], updateSeconds)
  // The caller may be unable to read any tenant.
  const { value: consumers } = useLoaded((signal) => get<ConsumerList>('consumers', signal).catch(() => null), [], consumerSeconds)
  if (value === undefined) return <Failure error={error} />

  const { cluster, nodes, metrics } = value
  const { faultTolerance = null } = cluster
  const faults = [
    ...findFaults(cluster.leader, nodes),
    ...listRisks(nodes),
    ...consumers == null ? [] : findConsumerFaults(consumers),
  ]
  const { clusterVersion, upgrade } = findUpgrade(cluster, nodes)
  const isChecked = nodes.every(({ health }) => health !== null) && consumers !== undefined && error === undefined
  // Only administrators get the risks, which include the certificates.
  const expiring = samplesOf(caller.admin ? '' : metrics, 'changewell_tls_expiry_days').filter((sample) => sample.value < expiryDaysMin)
  return (
    <>
      <Failure error={error} />
      {error !== undefined && nodes.length > 1 && (
        <p>
          Open another node:{' '}
          {nodes.filter(({ id }) => id !== cluster.id).map(({ id, url, apiAddress }) => (
            <a key={id} href={url}>{apiAddress} </a>
          ))}
        </p>
      )}
      {faults.map(({ problem, solution }) => <Notice key={problem} kind='warning'><b>{problem}</b> {solution}</Notice>)}
      {upgrade !== null && <Notice kind='warning'>{describeUpgrade(clusterVersion, upgrade).join(' ')}</Notice>}
      {expiring.map(({ labels, value: days }) => (
        <Notice key={`${labels.use}${labels.subject}`} kind='warning'>
          <b>The {labels.kind} {labels.subject} for {labels.use} {days < 0 ? 'has expired' : `expires in ${countText(Math.floor(days), 'day')}`}.</b>
          {' '}Replace its file. The node reloads the file without a restart.
        </Notice>
      ))}
      {isChecked && faults.length === 0 && expiring.length === 0 && (
        <Notice kind='good'>{describeNoProblems(nodes, consumers !== null)}</Notice>
      )}
      <div class='tiles'>
        <Chart label='Changes' unit='per second' values={ratesOf(points.current, 'revision')} />
        {caller.metrics && (
          <>
            <Chart label='Requests to this node' unit='per second' values={ratesOf(points.current, 'requests')} />
            <Chart label='Readers of this node' unit='open feeds' values={points.current.map(({ readers }) => readers)} />
          </>
        )}
        <div class='tile'>
          <div class='tile-label'>Revision</div>
          <div class='tile-value'>{numberText(cluster.revision)}</div>
          {caller.metrics && (
            <div class='muted'>
              {numberText(sumOf(metrics, 'changewell_keys'))} keys in {numberText(sumOf(metrics, 'changewell_tenants'))} tenants
            </div>
          )}
        </div>
      </div>
      <section>
        <div class='heading'>
          <h2>Nodes</h2>
          {faultTolerance !== null && error === undefined && <span>{describeTolerance(faultTolerance)}</span>}
        </div>
        <Table
          label='Nodes' headings={['Name', 'Role', 'Address', 'Id', ...caller.admin ? healthHeadings : []]}
          rows={nodes.map(({ id, name, apiAddress, state, reachable, lastSeen, entriesBehind, health }) => [
            <span key='name' class={`node ${reachable === false ? 'bad' : ''}`}>{name}</span>,
            id === cluster.leader ? <b>leader</b> : state,
            apiAddress || 'unknown',
            <code key='id'>{id}</code>,
            ...caller.admin
              ? [
                  entriesBehind === undefined ? '' : numberText(entriesBehind),
                  lastSeen === undefined ? '' : `${ageText((Date.now() - Date.parse(lastSeen)) / 1000)} ago`,
                  health?.version,
                  health?.databaseBytes === undefined ? '' : bytesText(health.databaseBytes),
                  health?.diskFreeBytes == null ? '' : bytesText(health.diskFreeBytes),
                ]
              : [],
          ])}
        />
        {listPlugins(nodes).map((list) => <p key={list} class='muted'>Plugins: {list}</p>)}
      </section>
    </>
  )
}

/** Returns the increase per second between successive points. A counter starts at 0 again when the node restarts. */
function ratesOf (points: Point[], name: 'revision' | 'requests'): number[] {
  return points.slice(1).map((point, at) => {
    const before = points[at]!
    return Math.max(0, point[name] - before[name]) / (point.time - before.time)
  })
}
