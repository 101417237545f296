/*
 * Assigns each test file to a suite. A file is quick unless this module names it or its folder, or it is a property
 * test. Name a file if it needs more than Node.js and this repository. Also name it if it takes more than about 5
 * seconds of CPU time, unless no other quick test covers its feature. The scenarios in `test/kubelet` have their own
 * harness, so their names do not end with `.test.ts`.
 */

export const suites = ['quick', 'slow', 'ecosystem']

const folders = {
  slow: [
    'clients/contract', 'clients/go', 'clients/python', 'test/cluster', 'test/crash', 'test/delivery/evidence',
    'test/delivery/model', 'test/delivery/requests', 'test/delivery/weather',
    'test/formats',
    'test/fuzz', 'test/raft/conformance', 'test/rollouts/transcripts', 'test/runner', 'test/simulation',
    'test/store',
  ],
  ecosystem: [
    'clients/java', 'clients/spring', 'test/bench', 'test/broken-connections',
    'test/console', 'test/deploy', 'test/discovery/network',
    'test/docs/clients', 'test/kubernetes', 'test/proxies', 'test/rollouts/weather', 'test/sick-nodes',
    'test/stalled-clients', 'test/upgrade',
  ],
}

/** Files that test the product with another program or a terminal, as a package, or as the manual describes it. */
const ecosystem = {
  'clients/go/test': ['koanf'],
  'clients/node/test': ['expiry', 'package', 'reference'],
  'clients/python/test': ['hosts'],
  'test/app': [
    'blocked-output', 'build', 'certs', 'closed-terminal', 'cluster', 'confirm', 'demo', 'native-modules', 'one-file', 'package', 'progress',
    'terminal-output',
  ],
  'test/app/commands': [
    'completion', 'control-characters', 'edit', 'expiry', 'history-hints', 'inheritance', 'login', 'past', 'patch', 'promote',
    'proposals', 'protection', 'revert-question', 'service-team', 'slow', 'standard-output', 'tenants', 'text-differences',
    'trials', 'undo',
  ],
  'test/auth': ['allowed-origins', 'attribution', 'web-pages'],
  'test/consul': ['differential', 'programs'],
  'test/delivery': ['demo', 'examples', 'run-terminal'],
  'test/discovery': ['documented-provider'],
  'test/docs': [
    'event-source', 'examples', 'git', 'identity-providers', 'openapi', 'plain-store', 'readme', 'schemathesis', 'single-sign-on',
  ],
  'test/extensions': ['outside-project', 'schema-libraries'],
  'test/flags': ['providers'],
  'test/request-metrics': ['programs'],
  'test/rollouts': ['apply', 'chat', 'expect', 'prometheus', 'request-views', 'warnings'],
  'test/sealed': ['recipes', 'terminal'],
  'test/tls': ['alternative-names', 'curl-and-openssl'],
  'test/transfer': ['incomplete-sources', 'other-readers', 'small-heap'],
  'test/tree': ['git', 'helm', 'hooks', 'left-out-jobs', 'other-readers'],
  'test/uploads': ['clients'],
}

/** Files in the folders above that `npm test` still runs. */
const exceptions = {
  'test/cluster': ['lost-majority'],
  'test/console': ['functions'],
  'test/delivery/requests': ['rule'],
}

/** Slow files that need Linux, root access, or a program that causes a fault. */
const dependent = {
  'test/api': ['errors'],
  'test/app': ['main', 'serve'],
  'test/backup': ['existing-file'],
  'test/delivery': ['run-signals', 'sync-changed-files', 'sync-files'],
  'test/proposals': ['lost-lock'],
  'test/raft/log': ['full-disk'],
  'test/release': ['script'],
  'test/storage': ['data-directory', 'info-log'],
  'test/support': ['requirements'],
  'test/tls': ['curves', 'faults'],
  'test/transfer': ['atomic'],
  'test/tree': ['export', 'git-units'],
}

/** Slow files with faults, large data or many processes. */
const long = {
  'clients/node/test': ['backoff', 'memory', 'outages', 'writes'],
  'test/api': [
    'crowds', 'fast-path', 'imports', 'incident', 'inherited-history', 'list-cache', 'promotions', 'reach',
    'retry-receipts', 'stalls', 'tenant-history', 'undo', 'undo-rights',
  ],
  'test/app': ['built-program', 'call', 'plugins'],
  'test/app/commands': [
    'access', 'checks', 'history', 'proportion', 'revert', 'rollouts', 'session', 'status',
    'synonyms', 'watch', 'watch-gaps', 'watch-signals', 'watch-trimmed',
  ],
  'test/auth': [
    'audit', 'credentials', 'ended-tokens', 'permissive-cluster', 'reloads', 'resumed-readers', 'rights-changes',
    'routes', 'visibility',
  ],
  'test/backup': ['access', 'cluster', 'commands', 'directory', 'format', 'inheritance', 'large'],
  'test/compatibility': ['commands'],
  'test/connections': ['node-internals'],
  'test/consul': ['blocking', 'keys', 'outage'],
  'test/delivery': [
    'confirmation', 'consumers', 'messages', 'run-ends', 'run-failures', 'run-ready', 'scripts', 'streams', 'sync',
    'sync-repair', 'trials', 'wait',
  ],
  'test/discovery': ['settings'],
  'test/extensions': ['cluster'],
  'test/fairness': ['limits', 'open-files', 'retained'],
  'test/feeds': [
    'concurrent', 'copies', 'cut', 'deleted-tenant', 'history', 'limits', 'many', 'moves', 'progress', 'restore',
    'shutdown', 'stale-node', 'tenant-limits', 'trimmed-tenant',
  ],
  'test/inheritance': ['rings'],
  'test/json': ['patch'],
  'test/lint': ['imports', 'limits', 'plain-english', 'strict-checks'],
  'test/model': ['command'],
  'test/proposals': ['audit', 'commits', 'erasure', 'lifetime', 'notifications', 'renamed-tenants'],
  'test/protection': ['rollouts', 'work'],
  'test/queue': ['kill'],
  'test/raft/log': ['damage', 'kill', 'model'],
  'test/raft/snapshots': ['fetch', 'files'],
  'test/rollouts': [
    'commands', 'faults', 'health', 'hidden-reasons', 'hooks', 'last-write', 'other-writes', 'results', 'trial-guards',
    'trials',
  ],
  'test/schemas': ['imports', 'races', 'slow-schemas'],
  'test/sealed': ['check', 'commands', 'plans'],
  'test/snapshot': ['snapshot'],
  'test/storage': [
    'compressed-database', 'damage', 'idempotency', 'image', 'restore', 'rocksdb', 'space', 'thread-pool',
  ],
  'test/tls': [
    'ca-rotation', 'cluster', 'listeners', 'peers', 'reconnects', 'rotation', 'system-authorities', 'unread-response',
  ],
  'test/transfer': ['file-options', 'formats', 'other-systems'],
  'test/tree': ['apply', 'dropped-fields', 'marks', 'spring'],
  'test/upgrade': ['previous-release'],
  'test/uploads': ['lines'],
  'test/webhooks': ['restarts', 'webhooks'],
}

/** Long files for which `.ci/run` has no time. It has shorter tests of their features. */
const overflow = {
  'clients/contract': [
    'cluster', 'connections', 'files', 'learnt-addresses', 'leases', 'logs', 'lost-locks', 'moves', 'no-leader',
    'processes', 'random.property', 'reconnects', 'replaced-nodes', 'responses', 'resync', 'rolling-restart',
    'trial-leases', 'urls', 'websocket', 'websocket-protocol',
  ],
  'test/app/commands': ['lock', 'outages'],
  'test/auth/jwt': ['long-commands'],
  'test/backup': ['interruptions'],
  'test/cluster': [
    'disks', 'fault-tolerance', 'history-limits', 'many-readers', 'restart', 'second-cluster', 'webhooks',
  ],
  'test/delivery': ['churn', 'cut-off', 'run-wrappers'],
  'test/delivery/weather': ['percentages', 'weather', 'workloads'],
  'test/discovery': ['broken-provider', 'joining'],
  'test/expiry': ['faults'],
  'test/fairness': ['greedy'],
  'test/feeds': ['slow', 'stale-verdict'],
  'test/fuzz': ['inject', 'sockets'],
  'test/lint': ['cached-cycles'],
  'test/raft': ['cluster-clock'],
  'test/schemas': ['commands'],
  'test/storage': ['change-blocks', 'pending-values'],
  'test/transfer': ['load', 'restore-tenant'],
  'test/tree': ['git-model', 'round-trip.property', 'teams-model'],
  'test/uploads': ['leader-changes'],
}

function pathsOf (table) {
  return Object.entries(table).flatMap(([folder, names]) => names.map((name) => `${folder}/${name}.test.ts`))
}

const files = {
  quick: pathsOf(exceptions),
  slow: [...pathsOf(dependent), ...pathsOf(long)],
  ecosystem: [...pathsOf(ecosystem), ...pathsOf(overflow)],
}

/** All files that this module names. */
export const namedFiles = Object.values(files).flat()

/** @param file a test file, relative to the project */
export function suiteOf (file) {
  // Files with other names, such as `test/app/git-install.ts`, run only on request, and need other programs.
  if (!file.endsWith('.test.ts')) return 'ecosystem'
  return suites.find((suite) => files[suite].includes(file)) ??
    suites.find((suite) => folders[suite]?.some((folder) => file.startsWith(`${folder}/`))) ??
    (file.endsWith('.property.test.ts') ? 'slow' : 'quick')
}

/**
 * These files start several processes per second. Beside other files, a start takes half of the life of a recycled
 * worker, and a stage never finds all of its canaries running for long enough.
 */
export function runsAlone (file) {
  return file.startsWith('test/rollouts/weather/')
}
