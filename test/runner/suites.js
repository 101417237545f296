/*
 * Selects the tests of `npm run test:slow`. `npm test` runs all others. Add a file here if it needs more than Node.js
 * and this repository. Also add it if it takes more than about 15 seconds, unless no other test covers its feature.
 */

/** Folders with slow tests. */
const folders = [
  'clients/contract', 'clients/go', 'clients/java', 'clients/python', 'clients/spring',
  'test/bench', 'test/cluster', 'test/console', 'test/crash', 'test/delivery/model',
  'test/deploy', 'test/discovery/network', 'test/docs/clients', 'test/formats', 'test/fuzz', 'test/kubernetes',
  'test/proxies', 'test/raft/conformance', 'test/simulation', 'test/stalled-clients', 'test/upgrade',
]

/** Files in these folders that `npm test` still runs. */
const exceptions = {
  'test/cluster': ['failover', 'lost-majority'],
  'test/console': ['functions'],
  'test/crash': ['atomic-batches'],
}

/** Files that need another program, a terminal, an earlier release, Linux or root access. */
const dependent = {
  'clients/node/test': ['expiry', 'package', 'reference'],
  'test/api': ['errors'],
  'test/app': [
    'blocked-output', 'certs', 'closed-terminal', 'confirm', 'main', 'one-file', 'package', 'progress', 'serve', 'terminal-output',
  ],
  'test/app/commands': [
    'completion', 'control-characters', 'edit', 'expiry', 'inheritance', 'login', 'past', 'patch', 'promote', 'proposals',
    'revert-question', 'slow', 'standard-output', 'tenants', 'text-differences', 'undo',
  ],
  'test/auth': ['allowed-origins', 'attribution', 'web-pages'],
  'test/backup': ['existing-file', 'interruptions'],
  'test/consul': ['differential', 'programs'],
  'test/delivery': ['demo', 'examples', 'run-signals', 'run-terminal', 'sync-files'],
  'test/docs': ['event-source', 'examples', 'schemathesis'],
  'test/expiry': ['faults'],
  'test/flags': ['providers'],
  'test/proposals': ['lost-lock'],
  'test/raft': ['cluster-clock'],
  'test/raft/log': ['full-disk'],
  'test/sealed': ['recipes', 'terminal'],
  'test/storage': ['data-directory', 'info-log'],
  'test/support': ['requirements'],
  'test/tls': ['curl-and-openssl', 'faults'],
  'test/transfer': ['atomic', 'incomplete-sources', 'other-readers'],
  'test/uploads': ['clients'],
}

/** Files with faults, large data or many processes. */
const long = {
  'clients/node/test': ['backoff', 'outages', 'writes'],
  'test/api': ['crowds', 'list-cache', 'retry-receipts', 'stalls'],
  'test/app': ['build', 'call', 'cluster', 'loaded-modules', 'native-modules', 'plugins'],
  'test/app/commands': ['lock', 'outages', 'status', 'watch-gaps', 'watch-signals', 'watch-trimmed'],
  'test/auth': ['reloads', 'rights-changes', 'visibility'],
  'test/backup': ['cluster', 'directory', 'format'],
  'test/consul': ['blocking', 'outage'],
  'test/delivery': ['arrivals', 'confirmation', 'consumers', 'run-failures', 'scripts', 'streams', 'sync-repair'],
  'test/discovery': ['broken-provider', 'documented-provider', 'joining'],
  'test/docs': ['identity-providers', 'openapi', 'single-sign-on'],
  'test/feeds': ['concurrent', 'copies', 'cut', 'deleted-tenant', 'history', 'many', 'progress', 'shutdown', 'slow'],
  'test/json': ['patch'],
  'test/proposals': ['audit', 'notifications'],
  'test/queue': ['kill'],
  'test/raft/log': ['damage', 'kill'],
  'test/raft/snapshots': ['files'],
  'test/rollouts': ['commands', 'faults', 'health', 'hooks', 'other-writes'],
  'test/schemas': ['commands', 'races', 'slow-schemas'],
  'test/fairness': ['greedy'],
  'test/snapshot': ['snapshot'],
  'test/storage': ['change-blocks', 'damage', 'pending-values', 'rocksdb', 'space', 'thread-pool'],
  'test/tls': ['ca-rotation', 'listeners'],
  'test/transfer': ['load', 'restore-tenant'],
  'test/tree': ['round-trip.property'],
  'test/uploads': ['leader-changes', 'lines'],
  'test/webhooks': ['restarts'],
}

function pathsOf (table) {
  return Object.entries(table).flatMap(([folder, names]) => names.map((name) => `${folder}/${name}.test.ts`))
}

const quickFiles = pathsOf(exceptions)
const slowFiles = [...pathsOf(dependent), ...pathsOf(long)]

/** All files that this module names. */
export const namedFiles = [...quickFiles, ...slowFiles]

/** @param file a test file, relative to the project */
export function isSlow (file) {
  if (quickFiles.includes(file)) return false
  return slowFiles.includes(file) || file.endsWith('.property.test.ts') || folders.some((folder) => file.startsWith(`${folder}/`))
}
