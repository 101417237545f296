import { stdout } from 'node:process'
import { InvalidArgumentError, type Command } from 'commander'
import type { Settings } from '../../../presentation/responses.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { isLoopbackHost } from '../../../lib/loopback-host.ts'
import { decodeText } from '../../../formats/config/parse/decode-text.ts'
import type { HealthCheck } from '../../../model/rollout-record.ts'
import { callOnce } from '../../api/call.ts'
import { settingsPath, updateSettings } from '../../api/update-settings.ts'
import { durationOption } from '../../options/duration.ts'
import { addNodeCommand, type NodeOptions } from '../../options/node-options.ts'
import { printJson } from '../../terminal/print-json.ts'
import { printRows } from '../../terminal/print-rows.ts'
import { readInput } from '../../files/value-input.ts'
import { testCheck } from './test-check.ts'
import { printWarning } from '../../terminal/print-warning.ts'

interface SetOptions extends NodeOptions {
  query?: string
  headersFile?: string
  /** In seconds. */
  timeout: number
  allowHttp?: true
  strict?: true
}

export default function checks (command: Command): void {
  command
    .usage('[options]')
    .description('Lists and changes the health checks that the stages of a rollout can name.')
    .addHelpText('afterAll', `
Placeholders in a URL or a query:
  {ring}       the percentage of the stage
  {tenant}     the tenant of the canaries
  {name}       the program; each program gets its own request
  {instances}  a regular expression for the instances that have the values
  {hosts}      a regular expression for the hosts of these instances

Examples:
  changewell checks set smoke 'https://status.example.com/{tenant}/{name}'
  changewell checks set errors https://prometheus.example.com --query 'max(error_ratio{job="{name}",pod=~"{hosts}"}) < bool 0.01'
  changewell put acme/production/env WORKERS 8 --stages 5%:10m:errors`)

  addNodeCommand(command, 'list', 'List the health checks', true).action(async ({ url, json }: NodeOptions) => {
    const { healthChecks = [] } = await callOnce<Settings>(url, 'GET', settingsPath)
    print(healthChecks, json)
  })
  addNodeCommand(command, 'set', 'Add a health check, or replace all its settings. A node first calls it once.')
    .argument('<name>', 'Name by which a stage refers to the check', checkName)
    .argument('<check-url>', 'URL that returns 2xx if the canaries are healthy, and 500 or 503 if they are broken. With --query, the URL of Prometheus.', checkUrl)
    .option('--query <promql>', 'Prometheus query that returns 1 if the canaries are healthy, and 0 if they are broken')
    .option('--headers-file <file>', 'Send the headers in this file, one "Name: value" on each line. - reads standard input.')
    .addOption(durationOption('--timeout <duration>', 'Timeout for each call, at most one minute').default(2, '2s'))
    .option('--allow-http', 'Allow plain HTTP to a host that is not a loopback address. The headers are then not encrypted.')
    .option('--strict', 'Fail and store nothing if the first call causes a warning')
    .action(set)
  addNodeCommand(command, 'delete', 'Delete a health check. Rollouts pause when they need it.')
    .argument('<name>', 'Name of the check', checkName)
    .action(remove)
}

function checkName (text: string): string {
  if (/^[a-z0-9][a-z0-9-]{0,62}$/.test(text)) return text
  throw new InvalidArgumentError('Write up to 63 lower-case letters, digits and hyphens, such as error-rate.')
}

function checkUrl (text: string): string {
  if (URL.canParse(text)) return text
  throw new InvalidArgumentError('Write a complete URL, such as https://prometheus.example.com.')
}

/** A node calls the check, because its network can differ. A pipeline may register a check before its server exists. */
async function set (name: string, target: string, options: SetOptions): Promise<void> {
  const { url, json, query, headersFile, timeout, allowHttp, strict } = options
  const { protocol, hostname, pathname } = new URL(target)
  if (query === undefined && pathname.endsWith('/api/v1/query')) {
    throw new ExplainedError('Prometheus returns the status 200 for any result, so this check would never fail. Pass the query with --query.', 2)
  }
  const isPlain = protocol === 'http:' && !isLoopbackHost(hostname)
  if (isPlain && !allowHttp) {
    throw new ExplainedError(`the requests to ${hostname} would not be encrypted. Use https, or add --allow-http if you trust the network.`)
  }
  const check: HealthCheck = {
    name,
    url: query === undefined ? target : queryUrl(target, query),
    type: query === undefined ? 'http' : 'prometheus',
    headers: headersFile === undefined ? {} : await readHeaders(headersFile),
    timeoutMs: timeout * 1000,
    ...isPlain && { allowHttp: true },
  }
  const [misspelt] = /(?<!\$)\{(?:host|instance|names|programs?|rings|tenants)\}/.exec(`${target} ${query}`) ?? []
  if (misspelt !== undefined) printWarning(`${misspelt} stays as it is. The placeholders are {ring}, {tenant}, {name}, {instances} and {hosts}.`)
  await testCheck(url, check, strict === true)
  await updateSettings(url, ({ healthChecks = [] }) => (
    { healthChecks: [...healthChecks.filter((each) => each.name !== name), check] }))
  print([check], json)
}

async function remove (name: string, { url, json }: NodeOptions): Promise<void> {
  await updateSettings(url, ({ healthChecks = [], defaultStages = [] }) => {
    const others = healthChecks.filter((each) => each.name !== name)
    if (others.length === healthChecks.length) {
      throw new ExplainedError(`there is no health check ${name}. To list the checks, run: changewell checks`)
    }
    const user = defaultStages.find(({ stages }) => stages.some(({ check }) => check === name))
    if (user !== undefined) {
      throw new ExplainedError(`the default stages of the tenant ${user.tenant} use this check. Change them first with: changewell rollouts defaults`)
    }
    return { healthChecks: others }
  })
  if (json) printJson({ deleted: name })
  else stdout.write(`deleted the health check ${name}\n`)
}

function queryUrl (prometheus: string, query: string): string {
  const url = new URL(prometheus)
  url.pathname = url.pathname.replace(/(\/api\/v1\/query)?\/?$/, '/api/v1/query')
  url.searchParams.set('query', query)
  return url.href
}

async function readHeaders (path: string): Promise<HealthCheck['headers']> {
  return Object.fromEntries(decodeText(await readInput(path), path).split('\n').flatMap((line, at) => {
    if (line.trim() === '') return []
    const [, name, value] = /^([^\s:]+):\s*(.*)$/.exec(line.trim()) ?? []
    // The error omits the line, which may be a secret.
    if (name === undefined) throw new ExplainedError(`line ${at + 1} of ${path} is not a header. Write it as "Authorization: Bearer SECRET".`, 2)
    return [[name, value!]]
  }))
}

/** Omits the values of the headers, which are usually secrets. */
function print (list: HealthCheck[], json: true | undefined): void {
  if (json) return printJson({ checks: list.map((check) => ({ ...check, headers: Object.keys(check.headers) })) })
  printRows(['NAME', 'URL', 'QUERY'], list.map(({ name, type, url }) => {
    if (type === 'http') return [name, url, '']
    const { origin, pathname, searchParams } = new URL(url)
    return [name, origin + pathname, searchParams.get('query') ?? '']
  }))
}
