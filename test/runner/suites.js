/*
 * Assigns each test file to a suite. A file is quick unless this module names it or its folder, or it is a property
 * test. Name a file if it needs more than Node.js and this repository. Also name it if it takes more than about 5
 * seconds of CPU time, unless no other quick test covers its feature.
 */

export const suites = ['quick', 'slow', 'ecosystem']

const folders = {
  slow: [
    'clients/contract', 'clients/go', 'clients/python', 'test/cluster', 'test/crash', 'test/delivery/model', 'test/delivery/weather',
    'test/formats',
    'test/fuzz', 'test/raft/conformance', 'test/runner', 'test/simulation', 'test/stalled-clients',
  ],
  ecosystem: [
    'clients/java', 'clients/spring', 'test/bench', 'test/console', 'test/deploy', 'test/discovery/network',
    'test/docs/clients', 'test/kubernetes', 'test/proxies', 'test/rollouts/weather', 'test/upgrade',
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
  'test/docs': ['event-source', 'examples', 'git', 'identity-providers', 'openapi', 'readme', 'schemathesis', 'single-sign-on'],
  'test/flags': ['providers'],
  'test/rollouts': ['apply', 'chat', 'prometheus', 'warnings'],
  'test/sealed': ['recipes', 'terminal'],
  'test/tls': ['curl-and-openssl'],
  'test/transfer': ['incomplete-sources', 'other-readers', 'small-heap'],
  'test/tree': ['git', 'helm', 'other-readers'],
  'test/uploads': ['clients'],
}

/** Files in the folders above that `npm test` still runs. */
const exceptions = {
  'test/cluster': ['lost-majority'],
  'test/console': ['functions'],
  'test/crash': ['atomic-batches'],
}

/** Slow files that need Linux, root access, or a program that causes a fault. */
const dependent = {
  'test/api': ['errors'],
  'test/app': ['main', 'serve'],
  'test/backup': ['existing-file', 'interruptions'],
  'test/delivery': ['run-signals', 'run-wrappers', 'sync-changed-files', 'sync-files'],
  'test/expiry': ['faults'],
  'test/proposals': ['lost-lock'],
  'test/raft': ['cluster-clock'],
  'test/raft/log': ['full-disk'],
  'test/release': ['script'],
  'test/storage': ['data-directory', 'info-log'],
  'test/support': ['requirements'],
  'test/tls': ['faults'],
  'test/transfer': ['atomic'],
  'test/tree': ['export', 'git-model'],
}

/** Slow files with faults, large data or many processes. */
const long = {
  'clients/node/test': ['backoff', 'memory', 'outages', 'writes'],
  'test/api': [
    'crowds', 'imports', 'incident', 'inherited-history', 'list-cache', 'promotions', 'reach', 'retry-receipts',
    'stalls', 'tenant-history', 'undo',
  ],
  'test/app': ['call', 'loaded-modules', 'plugins'],
  'test/app/commands': [
    'access', 'history', 'lock', 'outages', 'proportion', 'revert', 'rollouts', 'session', 'status', 'synonyms',
    'watch-gaps', 'watch-signals', 'watch-trimmed',
  ],
  'test/auth': ['audit', 'ended-tokens', 'reloads', 'resumed-readers', 'rights-changes', 'routes', 'visibility'],
  'test/backup': ['cluster', 'commands', 'directory', 'format', 'inheritance'],
  'test/compatibility': ['commands'],
  'test/consul': ['blocking', 'outage'],
  'test/delivery': [
    'churn', 'confirmation', 'consumers', 'messages', 'run-failures', 'scripts', 'streams', 'sync', 'sync-repair',
    'trials',
  ],
  'test/discovery': ['broken-provider', 'joining'],
  'test/fairness': ['greedy'],
  'test/feeds': [
    'concurrent', 'copies', 'cut', 'deleted-tenant', 'history', 'many', 'moves', 'progress', 'shutdown', 'slow',
  ],
  'test/inheritance': ['rings'],
  'test/json': ['patch'],
  'test/lint': ['imports', 'plain-english', 'strict-checks'],
  'test/proposals': ['audit', 'commits', 'erasure', 'notifications', 'renamed-tenants'],
  'test/protection': ['rollouts'],
  'test/queue': ['kill'],
  'test/raft/log': ['damage', 'kill', 'model'],
  'test/raft/snapshots': ['files'],
  'test/rollouts': ['commands', 'faults', 'health', 'hooks', 'last-write', 'other-writes', 'trial-guards'],
  'test/schemas': ['commands', 'races', 'slow-schemas'],
  'test/sealed': ['check', 'commands', 'plans'],
  'test/snapshot': ['snapshot'],
  'test/storage': [
    'change-blocks', 'compressed-database', 'damage', 'image', 'pending-values', 'rocksdb', 'space', 'thread-pool',
  ],
  'test/tls': ['ca-rotation', 'cluster', 'listeners', 'system-authorities'],
  'test/transfer': ['file-options', 'formats', 'other-systems', 'restore-tenant'],
  'test/tree': ['apply', 'dropped-fields', 'round-trip.property', 'spring'],
  'test/upgrade': ['previous-release'],
  'test/uploads': ['leader-changes', 'lines'],
  'test/webhooks': ['restarts'],
}

/** Long files for which `.ci/run` has no time. It has shorter tests of their features. */
const overflow = {
  'clients/contract': ['files', 'processes', 'responses', 'rolling-restart'],
  'test/cluster': ['many-readers', 'restart'],
  'test/transfer': ['load'],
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
  // Files with other names, such as `test/deploy/image.ts`, run only on request, and need other programs.
  if (!file.endsWith('.test.ts')) return 'ecosystem'
  return suites.find((suite) => files[suite].includes(file)) ??
    suites.find((suite) => folders[suite]?.some((folder) => file.startsWith(`${folder}/`))) ??
    (file.endsWith('.property.test.ts') ? 'slow' : 'quick')
}

/** At the end of a run, these long tests would leave the other jobs without work. */
export function startsEarly (file) {
  return file.startsWith('test/upgrade/')
}
