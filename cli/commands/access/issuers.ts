import { createPublicKey } from 'node:crypto'
import { stderr, stdout } from 'node:process'
import { InvalidArgumentError, type Command } from 'commander'
import type { Issuer, IssuerList } from '../../../presentation/responses.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { callOnce, openCall, type Call } from '../../api/call.ts'
import { addNodeCommand, type NodeOptions } from '../../options/node-options.ts'
import { escapeLine } from '../../../lib/escape-controls.ts'
import { printJson } from '../../terminal/print-json.ts'
import { printRows } from '../../terminal/print-rows.ts'
import { decodePem } from '../../../formats/config/parse/decode-pem.ts'
import { decodeText } from '../../../formats/config/parse/decode-text.ts'
import { readInput } from '../../files/value-input.ts'

interface SetOptions extends NodeOptions {
  audience?: string
  nameClaim?: string
  groupsClaim?: string
  keys?: string
  keysUrl?: string
  keysTokenFile?: string
  issuerCa?: string
  clientId?: string
  clientSecretFile?: string
  scopes?: string
  userinfo?: true
  tokenDaysMax?: number
}

export default function issuers (command: Command): void {
  command
    .usage('[options]')
    .description('Lists and changes the issuers whose JWTs the cluster accepts: identity providers, CI systems and Kubernetes clusters. ' +
      'Rules give rights to their users.')
    .addHelpText('afterAll', `
Examples:
  changewell issuers
  changewell issuers set corp https://login.example.com --client-id changewell
  changewell issuers set github https://token.actions.githubusercontent.com --audience changewell
  changewell issuers set prod https://kubernetes.default.svc --audience changewell --keys jwks.json
  changewell issuers delete github`)

  addNodeCommand(command, 'list', 'List the issuers, and the number of their keys on the node', true).action(async ({ url, json }: NodeOptions) => {
    const body = await callOnce<IssuerList>(url, 'GET', '/issuers')
    if (json) printJson(body)
    else print(body.issuers)
  })
  addNodeCommand(command, 'set', 'Add an issuer, or replace all its settings')
    .argument('<name>', 'Short name. It is the first part of each identity, as in corp:ann@example.com.')
    .argument('<issuer-url>', 'The claim "iss" of its tokens')
    .option('--audience <audience>', 'Accept only tokens with this claim "aud". Default: the client id.')
    .option('--name-claim <claim>', 'Claim with the name of the caller. Default: email with a client id, otherwise sub.')
    .option('--groups-claim <claim>', 'Claim with the groups of the caller, such as realm_access/roles. Default: groups.')
    .option('--keys <file>', 'Use these public keys (JWKS or PEM) instead of discovery. - reads standard input.')
    .option('--keys-url <url>', 'Load the keys from this URL instead of discovery')
    .option('--keys-token-file <file>', 'Bearer token for loading the keys')
    .option('--issuer-ca <file>', 'CA bundle for verifying the issuer (PEM)')
    .option('--client-id <id>', 'Enable single sign-on with this OpenID Connect client')
    .option('--client-secret-file <file>', 'Secret of the client, if it has one')
    .option('--scopes <scopes>', 'Scopes for single sign-on, with commas. Default: profile,email,offline_access.')
    .option('--userinfo', 'At a sign-in, read a missing name, groups or email address from the userinfo endpoint')
    .option('--token-days-max <days>', 'Days by which a token that a caller creates can outlast its JWT. Default: 365 with a client id, otherwise 0.', parseDays)
    .action(set)
  addNodeCommand(command, 'refresh', 'Load the keys of an issuer on one node now')
    .argument('<name>', 'Short name of the issuer')
    .action(async (name: string, { url, json }: NodeOptions) => {
      const { status: { failure } } = await refresh(await openCall(url), name, json)
      if (failure !== null) throw new ExplainedError(`the node cannot load the keys: ${failure}`)
    })
  addNodeCommand(command, 'delete', 'Delete an issuer. Its tokens stop working at once. Its rules remain.')
    .argument('<name>', 'Short name of the issuer')
    .action(async (name: string, { url, json }: NodeOptions) => {
      await callOnce(url, 'DELETE', pathOf(name))
      stdout.write(json ? `${JSON.stringify({ deleted: name })}\n` : `deleted the issuer ${name}\n`)
    })
}

async function set (name: string, issuerUrl: string, options: SetOptions): Promise<void> {
  const { clientId, audience = clientId, nameClaim, groupsClaim, keysUrl, tokenDaysMax } = options
  if (audience === undefined) throw new ExplainedError('missing --audience. Without it, tokens for other services would be valid too.', 2)
  const call = await openCall(options.url)
  await call('PUT', pathOf(name), {
    url: issuerUrl,
    audience,
    nameClaim,
    groupsClaim,
    keys: options.keys === undefined ? undefined : parseKeys((await read(options.keys, decodePem))!, options.keys),
    keysUrl,
    keysToken: await read(options.keysTokenFile),
    ca: await read(options.issuerCa, decodePem),
    tokenDaysMax,
    clientId,
    clientSecret: await read(options.clientSecretFile),
    scopes: options.scopes?.split(/[ ,]+/).filter((scope) => scope !== ''),
    userinfo: options.userinfo,
  })
  const { status: { failure } } = await refresh(call, name, options.json)
  if (failure !== null) stderr.write(`changewell: the issuer is saved, but the node cannot load its keys: ${failure}\n`)
}

/** Loads the keys, and prints the issuer. */
async function refresh (call: Call, name: string, json: true | undefined): Promise<Issuer> {
  const issuer = (await call<Issuer>('POST', `${pathOf(name)}/refresh`, {})).body
  if (json) printJson(issuer)
  else print([issuer])
  return issuer
}

function print (list: Issuer[]): void {
  const rows = list.map(({ name, url, audience, clientId, status: { keys, failure } }) => (
    [name, url, audience, clientId === undefined ? 'no' : 'yes', `${keys}${failure === null ? '' : ` (${failure})`}`]))
  const notes = list.map(({ setting }) => (
    setting === undefined ? '' : `  read-only: it comes from the setting ${escapeLine(setting)} of the node\n`))
  printRows(['NAME', 'URL', 'AUDIENCE', 'SIGN-IN', 'KEYS'], rows, notes)
}

function parseDays (days: string): number {
  if (/^\d+$/.test(days)) return Number(days)
  throw new InvalidArgumentError('Write a whole number, such as 90.')
}

function pathOf (name: string): string {
  return `/issuers/${encodeURIComponent(name)}`
}

/** Returns the text of a file without white space and a byte order mark at its ends. */
async function read (path: string | undefined, decode = decodeText): Promise<string | undefined> {
  if (path === undefined) return undefined
  return decode(await readInput(path), path).trim()
}

/** Reads a JSON Web Key Set, or public keys and certificates in the PEM format. */
function parseKeys (content: string, path: string): unknown[] {
  try {
    const blocks = content.match(/-----BEGIN [^]+?-----END [A-Z ]+-----/g)
    const keys = blocks?.map((pem) => createPublicKey(pem).export({ format: 'jwk' })) ?? JSON.parse(content).keys
    if (Array.isArray(keys)) return keys
  } catch {}
  throw new ExplainedError(`${path} contains no keys. Expected {"keys": [...]} or PEM, in UTF-8. Correct --keys.`, 2)
}
