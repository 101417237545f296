import { stderr, stdin, stdout } from 'node:process'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Command } from 'commander'
import type { AuthState, IssuedToken } from '../../../presentation/responses.ts'
import { isRejection, openCall, type Call } from '../../api/call.ts'
import { addNodeCommand, type NodeOptions } from '../../options/node-options.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { printIssuedToken } from './issued-token.ts'
import { awaitsUpgrade, explainOldNode, lacksRoute } from '../../api/old-node.ts'
import { confirm } from '../../terminal/confirm.ts'
import { printJson } from '../../terminal/print-json.ts'
import { printRows } from '../../terminal/print-rows.ts'
import { printWarning } from '../../terminal/print-warning.ts'
import { ageText } from '../../terminal/time.ts'

interface Options extends NodeOptions {
  permissive?: true
  yes?: true
}

/** A restored or upgraded cluster needs a moment to raise its version. */
const attemptsMax = 3

const modeTexts: Record<AuthState['mode'], string> = {
  off: 'Authentication is off. To start, run: changewell auth enable --permissive',
  permissive: 'Every caller has all permissions until you run: changewell auth enforce',
  enforced: 'Roles are enforced.',
}

export default function auth (command: Command): void {
  command
    .description('Switches authentication on.')
    .addHelpText('afterAll', `
Examples:
  (set -o noclobber; umask 077; changewell auth enable > admin.token)
  CHANGEWELL_TOKEN=$(cat admin.token) changewell whoami
  changewell auth check --token-file admin.token
  changewell auth enforce --token-file admin.token`)

  addNodeCommand(command, 'enable', 'Switch authentication on for the whole cluster, permanently, and print the first administrator\'s token')
    .option('--permissive', 'Let running clients keep all permissions until auth enforce')
    .option('--yes', 'Do not ask for confirmation if client certificates lose their access')
    .action(enable)
  addNodeCommand(command, 'check', 'List the roles that callers lack in permissive mode')
    .action(check)
  addNodeCommand(command, 'enforce', 'End permissive mode, permanently')
    .option('--yes', 'Do not ask for confirmation if callers may lack roles')
    .action(enforce)
}

async function enable ({ url, json, permissive, yes }: Options): Promise<void> {
  const call = await openCall(url)
  // A script that stores the token can have a terminal as its input.
  const isInteractive = stdin.isTTY && stdout.isTTY && stderr.isTTY
  try {
    // This explains an old node, which would only refuse the field.
    if (permissive) await readState(call)
    else await warnAboutCertificates(call, !yes && isInteractive)
    printIssuedToken(await requestFirstToken(call, { permissive }), json)
  } catch (error) {
    if (!isRejection(error, 'UNAUTHENTICATED')) throw error
    throw new ExplainedError('authentication is already on. Set --token or --user. If the administrator\'s token is lost, see ' +
      'docs/operating/access.md.')
  }
  if (permissive) stderr.write(`${modeTexts.permissive}\n`)
}

async function warnAboutCertificates (call: Call, asks: boolean): Promise<void> {
  const response = await call<AuthState>('GET', '/auth').catch((error: unknown) => {
    if (!lacksRoute(error) && !isRejection(error, 'FORBIDDEN')) throw error
  })
  if (response?.body.mode !== 'off' || !response.body.acceptsCertificates) return
  printWarning('without --permissive, each client certificate loses all permissions until it has ' +
    'a rule: changewell rules set user:NAME')
  if (asks) await confirm('Continue?', 'the change')
}

async function requestFirstToken (call: Call, body: object): Promise<IssuedToken> {
  for (let attempt = 1; ; attempt++) {
    try {
      return (await call<IssuedToken>('POST', '/auth/enable', body)).body
    } catch (error) {
      if (!awaitsUpgrade(error) || attempt === attemptsMax) throw error
      await sleep(1000)
    }
  }
}

async function check ({ url, json }: Options): Promise<void> {
  const state = await readState(await openCall(url))
  if (json) return printJson(state)
  printMissingRoles(state)
  warnAboutGaps(state)
  if (state.mode === 'permissive' && isSafe(state)) stderr.write('No request has lacked a role.\n')
  stderr.write(`${modeTexts[state.mode]}\n`)
}

async function enforce ({ url, json, yes }: Options): Promise<void> {
  const call = await openCall(url)
  const state = await readState(call)
  if (!yes && !isSafe(state)) {
    if (!json) printMissingRoles(state)
    warnAboutGaps(state)
    printWarning('callers may lack roles, and their requests would fail.')
    await confirm('Enforce roles anyway?', 'the enforcement')
  }
  await call('POST', '/auth/enforce', {})
  if (json) printJson({ mode: 'enforced' })
  else stdout.write(`${modeTexts.enforced}\n`)
}

async function readState (call: Call): Promise<AuthState> {
  return (await call<AuthState>('GET', '/auth').catch(explainOldNode('permissive mode'))).body
}

function isSafe ({ missingRoles, missingNodes, truncated }: AuthState): boolean {
  return missingRoles.length === 0 && missingNodes.length === 0 && !truncated
}

function printMissingRoles ({ missingRoles }: AuthState): void {
  const rows = missingRoles.map(({ identity, address, role, tenant, lastSeenAt }) => (
    [identity ?? '(anonymous)', address, role, tenant ?? '-', ageText(lastSeenAt)]))
  if (rows.length > 0) printRows(['CALLER', 'ADDRESS', 'LACKS', 'TENANT', 'LAST REQUEST'], rows)
}

function warnAboutGaps ({ missingNodes, truncated }: AuthState): void {
  for (const id of missingNodes) printWarning(`node ${id} does not respond, so its callers are missing.`)
  if (truncated) printWarning('the list was full, so callers with rare requests can be missing.')
}
