import { stat } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'tap'
import { clientSettings, settings } from '../../app/config.ts'
import { errors } from '../../app/errors.ts'
import { variableName } from '../../app/read-settings.ts'
import { startNode } from '../support/node.ts'
import { project } from '../support/project.ts'
import { anchorsOf, linksOf, readPages, type Page } from './pages.ts'

const pages = await readPages()
const texts = new Map(pages.map(({ path, text }) => [path, text]))

test('links only to existing files and headings', async (t) => {
  const broken: string[] = []
  for (const page of pages) {
    for (const { target, anchor } of linksOf(page)) {
      const exists = await stat(join(project, target)).then(() => true, () => false)
      const found = exists && (anchor === undefined || anchorsOf(texts.get(target) ?? '').includes(anchor))
      if (!found) broken.push(`${page.path}: ${target}${anchor === undefined ? '' : `#${anchor}`}`)
    }
  }
  t.strictSame(broken, [])
})

test('lists every page in the index', async (t) => {
  const linked = new Set(linksOf({ path: 'docs/README.md', text: texts.get('docs/README.md')! }).map(({ target }) => target))
  const missing = pages.map(({ path }) => path).filter((path) => (
    path.startsWith('docs/') && path !== 'docs/README.md' && !path.startsWith('docs/decisions/') && !linked.has(path)))
  t.strictSame(missing, [])
})

test('refers only to existing settings', async (t) => {
  const known = new Set(Object.keys({ ...settings, ...clientSettings }).map(variableName))
  t.strictSame(unknownIn(pages, /\bCHANGEWELL_[A-Z][A-Z0-9_]*[A-Z0-9]/g, known), [])
})

test('names only existing error codes', async (t) => {
  // Adds the codes of startup errors, log messages and system errors.
  const known = new Set([
    ...Object.keys(errors), 'DATA_DIR_LOCKED', 'DATA_DIR_UNUSABLE', 'NATIVE_MODULE', 'FORMAT_VERSION', 'UNKNOWN_COMMAND',
    'AUDIT_FILE', 'FORWARD_URL',
    'NODE_ID_DAMAGED', 'LOG_LOST', 'DATABASE_LOST', 'LOG_DAMAGED', 'LOG_FORMAT_NEWER', 'LOG_FAILED', 'LOG_FULL',
    'LOG_NO_SEGMENT', 'QUEUE_DAMAGED', 'LOG_COMPACTED', 'LOG_GAP', 'LOG_CLOSED', 'DISCOVERY_UNAVAILABLE',
    'DISCOVERY_REFUSED', 'DISCOVERY_SETTINGS', 'INHERITANCE_UNSUPPORTED', 'RING_NOT_FOUND', 'LEASE_UNCONFIRMED', 'LOCK_LOST',
    'UNREACHABLE', 'SIGSTOP',
    'CONSUL_HTTP_ADDR', 'CWQUEUE', 'F_FULLFSYNC', 'O_DSYNC', 'SIGTERM', 'SIGHUP', 'SIGKILL',
    // Codes of OpenSSL and Node.js.
    'CERT_HAS_EXPIRED', 'INVALID_PURPOSE', 'UNABLE_TO_GET_ISSUER_CERT_LOCALLY', 'UNABLE_TO_VERIFY_LEAF_SIGNATURE',
    'NODE_COMPILE_CACHE', 'NODE_EXTRA_CA_CERTS', 'NO_COLOR', 'NODE_OPTIONS', 'LD_PRELOAD', 'PYTHONPATH', 'XDG_CACHE_HOME',
    // Names the folder of etcd's transcripts for the tests.
    'RAFT_CONFORMANCE',
    // Selects the transport in the contract of the libraries.
    'CONTRACT_UPGRADES',
    // Makes the tests start nodes without features.
    'TEST_ONLY_STORE',
    // Variables of node-tap.
    'TAP_BAIL', 'TAP_GREP',
    // The token of GitHub's command line.
    'GH_TOKEN',
    // Variables of CI jobs.
    'ACTIONS_ID_TOKEN_REQUEST_TOKEN', 'ACTIONS_ID_TOKEN_REQUEST_URL', 'GITLAB_TOKEN', 'KEYCLOAK_SECRET', 'OVERWRITE',
    // Variables of Git, and keys in the examples for Git and Spring.
    'GIT_DIR', 'GIT_WORK_TREE', 'DB_HOST', 'DB_USER', 'KEY_URL',
    // Sealed values: the code of the clients, keys in examples, and the start of a constant of go-jose.
    'UNSEAL_FAILED', 'DB_PASSWORD', 'SMTP_PASSWORD', 'LDAP_PASSWORD', 'API_TOKEN', 'ECDH_ES_A',
    // The code of a state that a validator refuses, a mark of the auditor's list, and variables in examples.
    'REJECTED', 'UNKNOWN', 'TIME_ZONE', 'OLD_HOST', 'CHAT_WEBHOOK_URL', 'TIMEOUT_MS', 'LOG_LEVEL',
    'DB_ROLE', 'BLOCKED_AGENTS', 'PROMETHEUS_MULTIPROC_DIR',
  ])
  // Matches words with underscores, and single upper-case words in backquotes such as `DRAINING`.
  const names = /(?<![A-Z_])(?!CHANGEWELL_)[A-Z]+(?:_[A-Z]+)+(?![A-Z_])|(?<=`)[A-Z]{7,}(?=`)/g
  t.strictSame(unknownIn(pages, names, known), [])
})

test('the documentation lists all metrics of a node, and no others', async (t) => {
  const { app } = await startNode(t)
  const { body } = await app.inject('/metrics')
  const served = [...body.matchAll(/^# TYPE (changewell_\w+) (\w+)$/gm)].map(([, name, kind]) => `${name} ${kind}`)
  const page = texts.get('docs/reference/metrics.md')!
  const described = [...page.matchAll(/^\| `(changewell_\w+)` \| (\w+) \|/gm)].map(([, name, kind]) => `${name} ${kind}`)
  t.strictSame(described.sort(), served.sort())
})

function unknownIn (pages: Page[], pattern: RegExp, known: Set<string>): string[] {
  return pages.flatMap(({ path, text }) => [...text.matchAll(pattern)]
    .filter(([name]) => !known.has(name)).map(([name]) => `${path}: ${name}`))
}
