import { copyFileSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test, type Test } from 'tap'
import { parse, stringify } from 'yaml'
import { chartDir, manifests, ofKind, rendered, template, valuesIn } from './objects.ts'
import { runTool } from './tools.ts'
import { startNode } from '../support/node.ts'
import { project } from '../support/project.ts'
import { without } from '../support/requirements.ts'
import { tempDir } from '../support/temp-dir.ts'

interface Rules {
  groups: { rules: { alert: string, expr: string }[] }[]
}

interface Dashboard {
  panels: { targets?: { expr: string }[] }[]
  templating: { list: { name: string, type: string, query: string }[] }
}

/** Values of series, one for each minute, in the notation of promtool. */
type Series = Record<string, string>

const skip = without('promtool')
const rulesPath = join(chartDir, 'files/alerts.yaml')
const rules = (valuesIn(rulesPath) as Rules).groups.flatMap((group) => group.rules)
const dashboard = JSON.parse(readFileSync(join(project, 'deploy/grafana/dashboard.json'), 'utf8')) as Dashboard
const queries = [
  ...dashboard.panels.flatMap(({ targets = [] }) => targets.map(({ expr }) => expr)),
  ...dashboard.templating.list.filter(({ type }) => type === 'query').map(({ query }) => /^label_values\((.+), \w+\)$/.exec(query)![1]!),
]

const requests = (route: string, status: number): string => `changewell_http_requests_total{route="${route}",status="${status}"}`
const syncs = (le: string): string => `changewell_log_sync_seconds_bucket{le="${le}"}`

/** For each alert: series that fire it after 40 minutes, and similar series that must not fire it. */
const cases: Record<string, { firing: Series, quiet: Series, minutes?: number }> = {
  NoNodeUp: { firing: { up: '1x20 stale' }, quiet: { up: '1x40' } },
  NodeDown: { firing: { up: '0x40' }, quiet: { up: '1x37 0x2' } },
  NodeNotReady: { firing: { changewell_ready: '0x40' }, quiet: { changewell_ready: '1x30 0x9' } },
  NoLeader: { firing: { changewell_raft_has_leader: '1x37 0x2' }, quiet: { changewell_raft_has_leader: '1x39 0' } },
  NoFaultTolerance: {
    firing: { 'changewell_fault_tolerance{pod="a"}': '1x28 0x11', 'changewell_fault_tolerance{pod="b"}': '1x28 0x11', changewell_voters: '4x40' },
    // A rolling restart that takes three minutes for each node
    quiet: { changewell_fault_tolerance: '1x31 0x8', changewell_voters: '3x40' },
  },
  LeaderUnstable: {
    firing: { changewell_raft_leader_changes_total: '0+1x40' }, quiet: { changewell_raft_leader_changes_total: '1x30 7x9' },
  },
  PeerUnreachable: { firing: { changewell_peer_connected: '0x40' }, quiet: { changewell_peer_connected: '1x37 0x2' } },
  PeerBehind: { firing: { changewell_raft_entries_behind: '0+1000x40' }, quiet: { changewell_raft_entries_behind: '500x40' } },
  UpgradeUnfinished: {
    firing: { changewell_cluster_version: '1x70', changewell_cluster_version_supported: '2x70' },
    quiet: { changewell_cluster_version: '1x30 2x39', changewell_cluster_version_supported: '2x70' },
    minutes: 70,
  },
  DiskAlmostFull: {
    firing: { changewell_disk_free_bytes: '299x40', changewell_disk_free_min_bytes: '100x40' },
    quiet: { changewell_disk_free_bytes: '300x40', changewell_disk_free_min_bytes: '100x40' },
  },
  DiskFull: {
    firing: { changewell_disk_free_bytes: '99x40', changewell_disk_free_min_bytes: '100x40' },
    quiet: { changewell_disk_free_bytes: '100x40', changewell_disk_free_min_bytes: '100x40' },
  },
  DiskSlow: {
    firing: { [syncs('0.1')]: '0+900x40', [syncs('0.5')]: '0+1000x40', [syncs('+Inf')]: '0+1000x40' },
    quiet: { [syncs('0.1')]: '0+995x40', [syncs('0.5')]: '0+1000x40', [syncs('+Inf')]: '0+1000x40' },
  },
  EventLoopDelayed: { firing: { nodejs_eventloop_lag_p99_seconds: '0.2x40' }, quiet: { nodejs_eventloop_lag_p99_seconds: '0.02x40' } },
  ClockWrong: { firing: { changewell_clock_fault: '1x40' }, quiet: { changewell_clock_fault: '0x40' } },
  RequestsFailing: {
    firing: { [requests('/changes', 201)]: '0+90x40', [requests('/changes', 503)]: '0+10x40', [requests('/livez', 200)]: '0+500x40' },
    quiet: { [requests('/changes', 201)]: '0+90x40', [requests('/changes', 507)]: '0+90x40', [requests('/readyz', 503)]: '0+90x40' },
  },
  Overloaded: {
    firing: { changewell_writes_pending: '81x40', changewell_writes_pending_max: '100x40' },
    quiet: { changewell_writes_pending: '80x40', changewell_writes_pending_max: '100x40' },
  },
  QueueStuck: { firing: { changewell_queue_oldest_seconds: '0+60x40' }, quiet: { changewell_queue_oldest_seconds: '20x40' } },
  HookFailing: {
    firing: { 'changewell_webhook_calls_total{result="failed"}': '_x10 1+1x30' },
    quiet: { 'changewell_webhook_calls_total{result="failed"}': '3x40', 'changewell_webhook_calls_total{result="rejected"}': '0+9x40' },
  },
  StreamsStalled: {
    firing: { 'changewell_feed_streams_ended_total{reason="stalled"}': '0+1x40' },
    quiet: { 'changewell_feed_streams_ended_total{reason="stalled"}': '0x30 1x9', 'changewell_feed_streams_ended_total{reason="client"}': '0+1x40' },
  },
  ConsumerStale: { firing: { changewell_consumers_lag_seconds: '0+60x40' }, quiet: { changewell_consumers_lag_seconds: '20x40' } },
  ConsumerBroken: {
    firing: { 'changewell_consumers{state="silent"}': '1x40' },
    quiet: { 'changewell_consumers{state="current"}': '9x40', 'changewell_consumers{state="rejected"}': '0x8 1x2 0x30' },
  },
  ProgramFailing: {
    firing: { 'changewell_failing_instances{tenant="acme",program="web"}': '_x37 4x2' },
    quiet: { 'changewell_failing_instances{tenant="acme",program="web"}': '4x38 stale' },
  },
  ManyProgramsFailing: { firing: { changewell_failing_programs: '101x40' }, quiet: { changewell_failing_programs: '100x40' } },
  RolloutStuck: {
    firing: { changewell_rollout_stalled_seconds: '0+60x40', changewell_raft_has_leader: '1x40' },
    quiet: {
      changewell_rollout_stalled_seconds: '30x40',
      changewell_raft_has_leader: '1x40',
      'changewell_rollout_stalled_seconds{pod="isolated"}': '0+60x40',
      'changewell_raft_has_leader{pod="isolated"}': '0x40',
    },
  },
  RolloutAborted: {
    firing: { 'changewell_rollouts_recently_aborted{pod="a"}': '0x39 1', 'changewell_rollouts_recently_aborted{pod="b"}': '0x39 1' },
    quiet: { changewell_rollouts_recently_aborted: '1x14 0x25' },
  },
  FreezeForgotten: {
    firing: { changewell_frozen_tenants: '1x730', changewell_raft_has_leader: '1x730' },
    quiet: { changewell_frozen_tenants: '0x20 1x709', changewell_raft_has_leader: '1x730' },
    minutes: 730,
  },
  AuthFileRefused: {
    firing: { 'changewell_auth_reloads_total{result="refused"}': '0x30 1x9' },
    quiet: { 'changewell_auth_reloads_total{result="refused"}': '0x40', 'changewell_auth_reloads_total{result="loaded"}': '0+1x40' },
  },
  TlsFileRefused: {
    firing: { 'changewell_tls_reloads_total{result="refused"}': '0x30 1x9' },
    quiet: { 'changewell_tls_reloads_total{result="refused"}': '0x40', 'changewell_tls_reloads_total{result="loaded"}': '0+1x40' },
  },
  CertificateExpiring: { firing: { changewell_tls_expiry_days: '13x40' }, quiet: { changewell_tls_expiry_days: '15x40' } },
}

test('the alert rules pass promtool check rules', { skip }, async (t) => {
  t.match(runTool('promtool', ['check', 'rules', rulesPath]), `SUCCESS: ${rules.length} rules found`)
})

test('each alert fires for its fault, and only for jobs of Changewell', { skip }, async (t) => {
  t.strictSame(Object.keys(cases).map((name) => `Changewell${name}`), rules.map(({ alert }) => alert))
  t.match(testRules(t, rulesPath, cases, 'job="changewell"', 'job="shop"'), 'SUCCESS')
})

test('the alert for the fault tolerance ignores small clusters, and the view of a single node', { skip }, async (t) => {
  const { firing } = cases.NoFaultTolerance!
  for (const quiet of [
    { changewell_fault_tolerance: '0x40', changewell_voters: '1x40' },
    { changewell_fault_tolerance: '0x40', changewell_voters: '2x40' },
    { 'changewell_fault_tolerance{pod="a"}': '0x40', 'changewell_fault_tolerance{pod="b"}': '1x40', changewell_voters: '5x40' },
  ] as Series[]) {
    t.match(testRules(t, rulesPath, { NoFaultTolerance: { firing, quiet } }, 'job="changewell"', 'job="shop"'), 'SUCCESS')
  }
})

test('the PrometheusRule has the same alerts, for its own cluster only', { skip: without('promtool', 'helm') }, async (t) => {
  t.strictSame(ofKind(rendered('default'), 'PrometheusRule'), [])
  const objects = template(['green', '--set', 'prometheusRule.enabled=true,prometheusRule.labels.release=1,serviceMonitor.enabled=true'])
  const { metadata, spec } = ofKind(objects, 'PrometheusRule')[0]!
  t.equal(metadata.labels!.release, '1')
  const job = `job="${ofKind(objects, 'StatefulSet')[0]!.spec.serviceName}"`
  const own = `${job}, namespace="space"`
  t.strictSame(spec, parse(readFileSync(rulesPath, 'utf8').replace(/job=~".*?"/g, own)))
  const { NoNodeUp, NodeDown } = cases
  t.match(testRules(t, write(t, spec), { NoNodeUp: NoNodeUp!, NodeDown: NodeDown! }, own, `${job}, namespace="other"`), 'SUCCESS')
})

test('the documented PrometheusRule for kustomize matches the job of the manifests', { skip: without('helm', 'kubectl') }, async (t) => {
  const page = readFileSync(join(project, 'docs/operating/kubernetes.md'), 'utf8')
  const [release = '', chart = '', ...options] = /^helm template (.*?) > prometheus-rule/ms.exec(page)![1]!.split(/[\s\\]+/)
  const [rule] = template([release, ...options], join(project, chart))
  t.match(rule!.spec.groups[0].rules[0].expr, `job="${ofKind(manifests(), 'StatefulSet')[0]!.spec.serviceName}", namespace="config"`)
})

test('the documented prometheus.yml is valid', { skip }, async (t) => {
  const page = readFileSync(join(project, 'docs/operating/health-and-metrics.md'), 'utf8')
  const directory = tempDir(t)
  writeFileSync(join(directory, 'prometheus.yml'), /^# prometheus\.yml\n[^`]+/m.exec(page)![0])
  copyFileSync(rulesPath, join(directory, 'alerts.yaml'))
  t.match(runTool('promtool', ['check', 'config', join(directory, 'prometheus.yml')]), `SUCCESS: ${rules.length} rules found`)
})

test('each query of the dashboard is valid PromQL with known variables', { skip }, async (t) => {
  const variables = new Map([['__rate_interval', '1m'], ...dashboard.templating.list.map(({ name }) => [name, 'a'] as const)])
  t.strictSame(queries.flatMap((query) => query.match(/(?<=\$)\w+/g) ?? []).filter((name) => !variables.has(name)), [])
  const records = queries.map((query, index) => ({ record: `query${index}`, expr: query.replace(/\$(\w+)/g, (_, name) => variables.get(name)!) }))
  t.match(runTool('promtool', ['check', 'rules', write(t, { groups: [{ name: 'dashboard', rules: records }] })]), `SUCCESS: ${queries.length} rules found`)
})

test('the alerts and the dashboard use only metrics that a node exports', async (t) => {
  const { app } = await startNode(t)
  const types = [...(await app.inject('/metrics')).body.matchAll(/^# TYPE (\w+) (\w+)$/gm)]
  const exported = types.flatMap(([, name, type]) => type === 'histogram' ? [`${name}_bucket`, `${name}_sum`, `${name}_count`] : [name])
  // Prometheus adds `up`.
  const known = new Set([...exported, 'up'])
  for (const query of [...rules.map(({ expr }) => expr), ...queries]) {
    const names = metricsIn(query)
    t.ok(names.length > 0, query)
    t.strictSame(names.filter((name) => !known.has(name)), [], query)
  }
})

/** Returns the words of a query that are not labels, durations, functions or operators. */
function metricsIn (query: string): string[] {
  const rest = query.replace(/\{.*?\}|\[.*?\]|\b(by|without|on) \(.*?\)/g, ' ').replace(/\b(and|sum|min|max)\b|\w+\(/g, ' ')
  return rest.match(/[a-z_]\w*/gi) ?? []
}

/** Runs cases with `promtool test rules`. The rules must match the labels `own`, and ignore `foreign`. */
function testRules (t: Test, path: string, selected: typeof cases, own: string, foreign: string): string {
  const input = (series: Series, labels: string): object[] => Object.entries(series).map(([selector, values]) => {
    const [name, others = ''] = selector.split(/[{}]/)
    return { series: `${name}{${labels},instance="node-1",${others}}`, values }
  })
  const tests = Object.entries(selected).flatMap(([name, { firing, quiet, minutes = 40 }]) => {
    const expect = (series: object[], count: number): object => ({
      interval: '1m',
      input_series: series,
      promql_expr_test: [{
        expr: `count(ALERTS{alertname="Changewell${name}", alertstate="firing"}) or vector(0)`,
        eval_time: `${minutes}m`,
        exp_samples: [{ labels: '{}', value: count }],
      }],
    })
    return [
      expect([...input(firing, own), ...input(quiet, foreign)], 1),
      expect([...input(quiet, own), ...input(firing, foreign)], 0),
    ]
  })
  return runTool('promtool', ['test', 'rules', write(t, { rule_files: [path], tests })])
}

function write (t: Test, contents: object): string {
  const path = join(tempDir(t), 'input.yaml')
  writeFileSync(path, stringify(contents))
  return path
}
