import { isAbsolute, join } from 'node:path'
import type {} from 'fastify'
import { firstClusterVersion, supportedClusterVersion } from '../model/cluster-version.ts'
import { checkVariables, textsOf, type Environment, type Setting } from './read-settings.ts'

const serviceAccountDirDefault = '/var/run/secrets/kubernetes.io/serviceaccount'

declare module 'fastify' {
  interface FastifyInstance {
    config: Config
  }
}

const KiB = 1024
const MiB = 1024 * KiB
const GiB = 1024 * MiB

/**
 * All settings of a node. Each one is read from an environment variable, for example `dataDir` from
 * CHANGEWELL_DATA_DIR.
 *
 * Some maximums are limits of Node.js. A timer cannot run longer than 24 days. A URL can contain a key, and must fit in
 * a request head of 16 KiB.
 */
const schemas = {
  host: text({
    default: '127.0.0.1', description: 'Listen address for clients. 0.0.0.0 or :: listens on all interfaces.',
  }),
  port: integer({
    default: 9000, minimum: 0, maximum: 65535, description: 'Listen port for clients. 0 selects a free port.',
  }),
  tlsCert: file('Server certificate for clients, followed by intermediates (PEM). Enables HTTPS on CHANGEWELL_PORT. Reloaded on change.'),
  tlsKey: file('Private key for CHANGEWELL_TLS_CERT (PEM)'),
  clientCa: file('CA bundle for verifying client certificates (PEM)'),
  clientAuth: oneOf(['none', 'optional', 'required'], {
    default: 'none', description: 'Client certificates: not requested (none), optional or required',
  }),
  http2: flag({ default: false, description: 'Enables HTTP/2 in addition to HTTP/1.1. Requires TLS.' }),
  httpHost: text({ default: '127.0.0.1', description: 'Listen address for CHANGEWELL_HTTP_PORT' }),
  httpPort: port('Additional port for plain HTTP when CHANGEWELL_PORT uses HTTPS. It never asks for a client certificate. 0 selects a free port.'),
  healthPort: port('Additional port on CHANGEWELL_HOST for /livez, /readyz and /health over plain HTTP. 0 selects a free port.'),
  console: flag({ default: true, description: 'Serves the console at / to browsers' }),
  consulTenant: text({
    default: '', description: 'Tenant that the key-value API of Consul serves at /v1/kv. If empty, only tokens for one tenant can use this API.',
  }),
  fastPath: flag({
    default: true, description: 'Answers repeated reads and writes of keys without Fastify, which needs less CPU time. false sends all requests through Fastify.',
  }),

  peerHost: text({
    default: '127.0.0.1', description: 'Listen address for peers. Non-loopback addresses require TLS or CHANGEWELL_INSECURE_PEERS.',
  }),
  peerPort: integer({
    default: 9001, minimum: 0, maximum: 65535, description: 'Listen port for peers. 0 selects a free port.',
  }),
  peerTlsCert: file('Certificate for incoming and outgoing peer connections, followed by intermediates (PEM). Reloaded on change.'),
  peerTlsKey: file('Private key for CHANGEWELL_PEER_TLS_CERT (PEM)'),
  peerTlsCa: file('CA bundle for verifying peers (PEM). No other CA is trusted.'),
  peerTlsIdentity: oneOf(['any', 'host', 'node-id'], {
    default: 'any', description: 'Identity that a peer certificate must contain: any (not checked), the host of the peer, or its node id',
  }),
  insecurePeers: flag({ default: false, description: 'Allows peer connections without TLS on non-loopback addresses' }),

  nodeName: text({
    default: '', description: 'Name of this node. Commands and the API show it, and accept it in place of the node id. Defaults to the host name.',
  }),
  peers: text({
    default: '',
    allowsWhiteSpace: true,
    description: 'Peer addresses of all nodes, the same list on each (host:port, comma-separated). A node without data joins their ' +
      'cluster. The first node creates it if all others respond and have none.',
  }),
  join: text({
    default: '',
    allowsWhiteSpace: true,
    description: 'Peer addresses of members of the cluster to join (host:port, comma-separated). ' +
      'If this and CHANGEWELL_PEERS are empty, the node creates a new cluster.',
  }),
  advertise: text({
    default: '',
    allowsWhiteSpace: true,
    description: 'Peer address to advertise, optionally followed by a comma and the client address (host:port). ' +
      'Detected if empty. Ports default to the listen ports.',
  }),
  role: oneOf(['voter', 'replica'], { default: 'voter', description: 'Role of the node when it joins a cluster. The role replica makes it a non-voter.' }),
  clusterVersionMax: integer({
    default: supportedClusterVersion,
    minimum: firstClusterVersion,
    maximum: supportedClusterVersion,
    description: 'Highest cluster version that this node agrees to. A lower value keeps the way back to the previous release open after an upgrade.',
  }),
  discovery: text({
    default: 'raw', description: 'Discovery provider: raw (uses CHANGEWELL_PEERS or CHANGEWELL_JOIN), kubernetes, an installed package, or the path of a module',
  }),
  discoveryOptions: text({ default: '', isJson: true, description: 'Options for a discovery package or module (JSON object)' }),
  plugins: text({
    default: '', allowsWhiteSpace: true, description: 'Plugins to load, separated by commas: installed packages, or paths of modules that start with ./ or /',
  }),
  kubernetesNamespace: text({ default: '', description: 'Namespace of the pods. Defaults to the namespace of this pod.' }),
  kubernetesSelector: text({
    default: 'app.kubernetes.io/name=changewell',
    allowsWhiteSpace: true,
    description: 'Label selector for all pods of the cluster, including this pod',
  }),
  kubernetesPortName: text({ default: 'peers', description: 'Name of the container port for peers' }),
  kubernetesLease: text({
    default: 'changewell', description: 'Name of the Lease that stores the cluster id. Clusters in the same namespace need different values.',
  }),
  kubernetesPod: text({ default: '', description: 'Name of this pod. Defaults to the host name.' }),
  kubernetesServiceAccountDir: text({
    default: serviceAccountDirDefault, description: 'Directory with the token, ca.crt and namespace of the service account',
  }),
  removeGoneSeconds: seconds(0, 0, 31_536_000,
    'Time after which the leader removes a member whose pod no longer exists. Kubernetes only. 0 disables removal.'),
  drainSeconds: optionalInteger({
    minimum: 0,
    maximum: 3600,
    unit: 'seconds',
    description: 'Time for which a member that is being removed is unready, but still serves requests, so that a load balancer can notice. ' +
      'If not set, it is 15 with the discovery provider kubernetes, and 0 otherwise.',
  }),

  dataDir: text({ default: './data', description: 'Data directory. Created if missing.' }),
  diskFreeBytesMin: bytes(256 * MiB, 0, 1024 * GiB, 'Minimum free disk space. Below this limit the node rejects writes.'),
  logLevel: oneOf(['fatal', 'error', 'warn', 'info', 'debug', 'trace', 'silent'],
    { default: 'info', description: 'Minimum log level' }),
  logFormat: oneOf(['auto', 'json', 'pretty'],
    { default: 'auto', description: 'Log format. auto is pretty on a terminal and json otherwise.' }),

  authHtpasswd: text({ default: '', description: 'File of users and bcrypt hashes, written by htpasswd -B. Reloaded on change.' }),
  authTokens: text({
    default: '', description: 'File of bearer tokens with names, in plain text or as sha256: hashes. Reloaded on change.',
  }),
  authPolicy: text({
    default: '', description: 'Access policy (JSON). Without a policy, authenticated callers have full access. Reloaded on change.',
  }),
  authServiceAccounts: flag({
    default: false,
    description: 'Accepts the ServiceAccount tokens of the Kubernetes in which this node runs, as the issuer kubernetes with the audience ' +
      'changewell. Does not switch authentication on.',
  }),
  authStaleSeconds: seconds(300, 2, 604_800,
    'Time for which a node without contact to the leader still accepts tokens and applies rules. The files always apply.'),
  authFailuresMax: count('failures', 20, 1, 1_000_000,
    'Maximum failed logins per minute from one address. The limit for one user name is ten times higher.'),

  allowedHosts: text({
    default: '',
    description: 'Host names that plain HTTP requests without credentials may use (comma-separated, * for all), in addition to localhost and IP ' +
      'addresses. Defaults to * unless the node listens only on loopback addresses.',
  }),
  allowedOrigins: text({
    default: '',
    description: 'Origins of web pages that may use the API, such as https://console.example.com (comma-separated)',
  }),

  bodyBytesMax: bytes(4 * MiB, 1 * KiB, 256 * MiB, 'Maximum size of a request body'),
  jsonDepthMax: count('levels', 100, 1, 10_000, 'Maximum nesting depth of JSON in a request body'),
  batchChangesMax: count('changes', 1000, 1, 100_000, 'Maximum number of changes in a batch or transaction'),
  keyBytesMax: bytes(1 * KiB, 1, 4 * KiB, 'Maximum length of a key'),
  tagsMax: count('tags', 32, 0, 1000, 'Maximum number of tags on a change'),
  tagBytesMax: bytes(256, 1, 4 * KiB, 'Maximum length of a tag'),
  connectionsMax: count('connections', 25_000, 1, 1_000_000, withReserve('Maximum number of open connections')),
  requestTimeoutSeconds: seconds(60, 1, 3600, 'Timeout for receiving a complete request'),
  shutdownSeconds: seconds(30, 1, 3600, 'Timeout for a shutdown. Two thirds can be used to move readers to other nodes.'),
  eventLoopDelayMsMax: integer({
    default: 0,
    minimum: 0,
    maximum: 60_000,
    unit: 'milliseconds',
    description: 'Event loop delay above which requests get status 503. 0 disables the check.',
  }),

  // The minimum of `pageChangesMax` is the default page size.
  pageChangesMax: count('changes', 10_000, 100, 1_000_000, 'Maximum number of changes in a page'),
  pageBytesMax: bytes(16 * MiB, 1 * KiB, 1 * GiB, 'Size after which a page ends early'),
  pageScanMax: count('rows', 100_000, 1, 100_000_000, 'Number of scanned rows after which a filtered page ends early'),
  blockSecondsMax: seconds(300, 1, 86_400, 'Maximum duration of a long poll'),
  blockedReadersMax: count('readers', 10_000, 0, 1_000_000, withReserve('Maximum number of waiting long polls')),
  streamsMax: count('streams', 12_000, 0, 1_000_000, withReserve('Maximum number of open streams')),
  consumersMax: count('instances', 20_000, 0, 1_000_000, 'Maximum number of instances whose reports the node keeps. A report counts once for each 2 KiB.'),
  snapshotsMax: count('snapshots', 4, 0, 1000, withReserve('Maximum number of concurrent snapshot downloads')),
  streamHeartbeatSeconds: seconds(15, 1, 3600, 'Heartbeat interval on idle streams'),
  streamStallSeconds: seconds(60, 1, 86_400, 'Timeout for a client that stops reading a stream, page or snapshot'),
  streamBufferBytesMax: bytes(256 * KiB, 4 * KiB, 64 * MiB,
    'Memory buffer for a slow stream. Beyond this size the stream continues from disk.'),
  feedTailBytesMax: bytes(64 * MiB, 64 * KiB, 16 * GiB, 'Memory for the newest changes'),

  writesPendingMax: count('writes', 10_000, 1, 1_000_000, withReserve('Maximum number of writes in progress')),
  writeTimeoutSeconds: seconds(10, 1, 3600, 'Write timeout. The write may still commit; its receipt reports the outcome.'),
  slowWriteMs: integer({
    default: 500,
    minimum: 0,
    maximum: 3_600_000,
    unit: 'milliseconds',
    description: 'Duration above which a write is logged and listed by changewell slow. 0 disables both.',
  }),
  lockWaitSeconds: seconds(5, 1, 3600, 'Timeout for a write that waits for the lock on a key, collection or tenant'),
  lockWaitersMax: count('writes', 10_000, 0, 1_000_000, withReserve('Maximum number of writes that wait for locks')),
  leaderWaitSeconds: seconds(5, 1, 3600, 'Timeout for writes and linearizable reads that wait for a leader. A node that needs longer to catch up with the leader is not ready'),
  idempotencySeconds: seconds(86_400, 1, 31_536_000, 'Retention time of idempotency keys'),
  idempotencyKeyBytesMax: bytes(255, 1, 1 * KiB, 'Maximum length of an idempotency key'),
  receiptSeconds: seconds(3600, 1, 31_536_000, 'Retention time of write outcomes, which clients read by receipt'),
  queueWritesMax: count('writes', 10_000, 0, 1_000_000, withReserve('Maximum number of writes in the write queue of this node')),
  queueBytesMax: bytes(64 * MiB, 4 * KiB, 512 * MiB, withReserve('Maximum size of the write queue of this node')),
  queueSeconds: seconds(86_400, 1, 2_592_000, 'Time after which a queued write expires if no leader accepts it'),

  cacheBytesMax: bytes(32 * MiB, 0, 16 * GiB, 'Memory for cached values. Often listed collections use the same amount again, up to 128 MiB.'),
  logSegmentBytes: bytes(16 * MiB, 64 * KiB, 1 * GiB, 'Size of a segment file of the Raft log'),
  flushLogBytes: bytes(64 * MiB, 64 * KiB, 16 * GiB,
    'Growth of the Raft log that triggers a database flush and a truncation of the log'),
  diskSeconds: seconds(5, 1, 3600, 'Disk timeout. If a disk operation takes longer, the node becomes unready, and a leader steps down. A leader with faster followers transfers its leadership after half of this time.'),
  uncommittedBytesMax: bytes(64 * MiB, 64 * KiB, 16 * GiB,
    withReserve('Maximum size of writes that wait for a quorum, and of those that wait for validation hooks')),
  peerBufferBytesMax: bytes(64 * MiB, 1 * MiB, 16 * GiB, 'Send buffer for a slow peer. Messages are dropped when it is full.'),
  clockJumpDaysMax: optionalInteger({
    minimum: 1,
    maximum: 36_500,
    unit: 'days',
    description: 'Maximum jump of the clock. After a larger jump, the clock is probably wrong, and writes are rejected. ' +
      'If not set, the limit is 180 days while the node runs, and 1825 days between the newest change and the start of the node.',
  }),
  snapshotBytesPerSecond: bytes(64 * MiB, 64 * KiB, 16 * GiB, 'Rate limit for snapshots to other nodes, per second'),
}

export const settings = schemas as Record<keyof Config, Setting>

/** The URL of a node with default settings on this machine. */
export const defaultUrl = 'http://127.0.0.1:9000'

/** Settings of commands that call a node, such as `changewell member`. Nodes ignore them. */
export const clientSettings = {
  url: text({
    default: '',
    description: 'URL of any node in the cluster, or several URLs with commas: the command uses the first node that responds. ' +
      `Defaults to the URL of the profile, or to ${defaultUrl}.`,
  }),
  callCa: file('CA bundle for verifying the node (PEM). Defaults to the CAs that Node.js trusts.'),
  callCert: file('Client certificate (PEM). Commands read it again when it changes.'),
  callKey: file('Private key of the client certificate (PEM)'),
  token: text({ default: '', description: 'Bearer token' }),
  tokenFile: file('File with a bearer token. Commands read it again when it changes.'),
  tokenCommand: text({
    default: '',
    allowsWhiteSpace: true,
    description: 'Shell command that prints a bearer token, or JSON with `access_token` or `value`. Commands run it again before a JWT expires.',
  }),
  user: text({ default: '', allowsWhiteSpace: true, description: 'User name and password, separated by a colon. Alternative to a token.' }),
  cache: file('Folder for the copies on disk of `run`, `sync` and the client libraries. Defaults to `~/.cache/changewell`.'),
  lock: text({ default: '', description: 'Path of the key of a lock in the API, for `--if-lock`. `changewell lock` sets it for its program.' }),
  fencingToken: text({ default: '', description: 'Revision of the key of a lock, for `--if-lock`. `changewell lock` sets it for its program.' }),
} as Record<
  'url' | 'callCa' | 'callCert' | 'callKey' | 'token' | 'tokenFile' | 'tokenCommand' | 'user' | 'cache' | 'lock' | 'fencingToken',
  Setting
>

/** The settings of a node, with defaults applied. */
export type Config = { [Name in keyof typeof schemas]: typeof schemas[Name]['default'] }

/** Settings for calling a node. A setting is empty if it is not set. */
export interface CallSettings {
  /** One URL, or several URLs with commas. */
  url: string
  token: string
  tokenFile: string
  tokenCommand: string
  /** Name and password, separated by a colon. */
  user: string
  /** Paths of PEM files. */
  ca: string
  cert: string
  key: string
}

/** @throws {SettingsError} */
export function loadCallSettings (environment: Environment = process.env): CallSettings {
  checkVariables(clientSettings, environment, settings)
  const {
    url = '', token = '', tokenFile = '', tokenCommand = '', user = '',
    callCa: ca = '', callCert: cert = '', callKey: key = '',
  } = textsOf(clientSettings, environment)
  return { url, token, tokenFile, tokenCommand, user, ca, cert, key }
}

/** Returns the lock under which this process runs. The texts are empty if they are not set. */
export function loadLockSettings (environment: Environment = process.env): { lock: string, fencingToken: string } {
  const { lock = '', fencingToken = '' } = textsOf(clientSettings, environment)
  return { lock, fencingToken }
}

/**
 * Returns the directory for files that commands store for the current user, or null if the environment names none. See
 * the XDG Base Directory Specification, which ignores relative paths.
 */
export function configDirectory (environment: Environment = process.env): string | null {
  return userDirectory(environment.XDG_CONFIG_HOME, '.config', environment)
}

/** Like `configDirectory`, but for files that commands can create again. CHANGEWELL_CACHE replaces it. */
export function cacheDirectory (environment: Environment = process.env): string | null {
  return environment.CHANGEWELL_CACHE || userDirectory(environment.XDG_CACHE_HOME, '.cache', environment)
}

function userDirectory (base: string | undefined, inHome: string, { HOME, USERPROFILE }: Environment): string | null {
  if (base !== undefined && isAbsolute(base)) return join(base, 'changewell')
  const home = HOME ?? USERPROFILE ?? ''
  return isAbsolute(home) ? join(home, inHome, 'changewell') : null
}

/** Returns the variables for a node that has its own process. */
export function processEnvironment (): Environment {
  return process.env
}

/** Returns the URL of the API server of Kubernetes, or null outside of a pod. */
export function kubernetesApiServer (environment: Environment = process.env): string | null {
  const { KUBERNETES_SERVICE_HOST: host = '', KUBERNETES_SERVICE_PORT: port = '443' } = environment
  if (host === '') return null
  return host.includes(':') ? `https://[${host}]:${port}` : `https://${host}:${port}`
}

/** Returns the directory in which a pod finds the credentials of its service account. */
export function serviceAccountDirectory (environment: Environment = process.env): string {
  return environment.CHANGEWELL_KUBERNETES_SERVICE_ACCOUNT_DIR || serviceAccountDirDefault
}

/** Returns the environment of this process with additional variables, for a child process. */
export function environmentWith (variables: Iterable<readonly [string, string]>): Environment {
  return { ...process.env, ...Object.fromEntries(variables) }
}

/** Removes the credentials of commands from the environment of this process, so that no child process inherits them. */
export function removeCredentials (): void {
  for (const name of ['TOKEN', 'TOKEN_FILE', 'TOKEN_COMMAND', 'USER', 'CALL_CERT', 'CALL_KEY']) delete process.env[`CHANGEWELL_${name}`]
  const urls = process.env.CHANGEWELL_URL
  if (urls !== undefined) process.env.CHANGEWELL_URL = urls.replaceAll(/\/\/[^/]*@/g, '//')
}

/** Removes all CHANGEWELL_ variables from an environment. */
export function withoutSettings (environment: Environment = process.env): Environment {
  return Object.fromEntries(Object.entries(environment).filter(([name]) => !name.startsWith('CHANGEWELL_')))
}

/** Each command loads the settings, so they are plain JSON Schemas: loading TypeBox would slow down its start. */
type SettingOf<Value> = Setting & { default: Value }

function text (setting: SettingOf<string>): SettingOf<string> {
  return { type: 'string', ...setting }
}

function integer (setting: SettingOf<number>): SettingOf<number> {
  return { type: 'integer', ...setting }
}

function flag (setting: SettingOf<boolean>): SettingOf<boolean> {
  return { type: 'boolean', ...setting }
}

function oneOf<Value extends string> (values: Value[], setting: SettingOf<NoInfer<Value>>): SettingOf<Value> {
  return { enum: values, ...setting }
}

/** A file path, empty by default. */
function file (description: string) {
  return text({ default: '', description })
}

/** A port without a default. The listener is disabled if the port is not set. */
function port (description: string) {
  return optionalInteger({ minimum: 0, maximum: 65535, description })
}

function optionalInteger (setting: Setting) {
  return { type: 'integer', nullable: true, ...setting, default: null as number | null }
}

function bytes (value: number, minimum: number, maximum: number, description: string) {
  return integer({ default: value, minimum, maximum, unit: 'bytes', description })
}

function seconds (value: number, minimum: number, maximum: number, description: string) {
  return integer({ default: value, minimum, maximum, unit: 'seconds', description })
}

/** Describes a limit of which each caller has a share (docs/operating/limits.md). */
function withReserve (description: string): string {
  return `${description}. A reserve for callers that hold little can add a quarter.`
}

function count (unit: string, value: number, minimum: number, maximum: number, description: string) {
  return integer({ default: value, minimum, maximum, unit, description })
}
