import { resolve } from 'node:path'
import { stderr, stdin, stdout } from 'node:process'
import { text } from 'node:stream/consumers'
import { Option, type Command } from 'commander'
import type { Caller, LoginToken } from '../../../presentation/responses.ts'
import { defaultUrl, loadCallSettings } from '../../../app/config.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { variableName } from '../../../app/read-settings.ts'
import { ask } from '../../terminal/ask.ts'
import { askSecret } from '../../terminal/ask-secret.ts'
import { callOnce, openCall, RejectedError } from '../../api/call.ts'
import { connectWith } from '../../api/connection.ts'
import {
  defaultProfile, profileOption, readProfile, saveProfile, withProfileLock, type PartialSettings, type Profile,
} from '../../api/profile.ts'
import { signInIssuers, signInWithDevice } from './device-flow.ts'
import { lacksRoute, oldNodeTexts } from '../../api/old-node.ts'

interface Options extends Omit<PartialSettings, 'url'> {
  /** Name of the profile. */
  profile: string
  sso?: true
  issuer?: string
}

type CredentialFlags = Pick<Options, 'user' | 'token' | 'tokenFile' | 'sso' | 'issuer'>

const loginDays = 30

const credentialFlags = ['user', 'token', 'tokenFile']

export default function login (command: Command): void {
  command
    .description('Checks your credentials for a cluster, and stores them in a profile that later commands use. ' +
      'Asks for a user name and password, or for a token. In a script, write the password or the token to standard input. ' +
      `Instead of a password, the profile stores a token. It lasts ${loginDays} days, or without a terminal as long as the password.`)
    .argument('[url]', 'URL of any node in the cluster, or several URLs with commas. The credentials are sent only to these URLs.')
    .addOption(profileOption('Name of the profile, for example if you use several clusters').default(defaultProfile))
    .addOption(new Option('--sso', 'Sign in with a browser, at the identity provider of the cluster').conflicts(credentialFlags))
    .addOption(new Option('--issuer <name>', 'Like --sso, if the cluster has several identity providers').conflicts(credentialFlags))
    .option('--user <name>', 'User name')
    .option('--token <token>', 'Bearer token')
    .addOption(new Option('--token-file <file>', 'File with a bearer token that changes. The profile stores only its path.')
      .conflicts(['user', 'token']))
    .option('--ca <file>', 'CA bundle for verifying the nodes (PEM)')
    .option('--cert <file>', 'Client certificate (PEM)')
    .option('--key <file>', 'Private key of the client certificate (PEM)')
    .action(run)
    .addHelpText('after', `
Examples:
  changewell login https://node-1.example.com:9000
  changewell login https://config.example.com --sso
  changewell login https://staging.example.com:9000 --profile staging --ca staging-ca.pem
  changewell login https://node-1.example.com:9000 --user ann < password-file`)
}

async function run (givenUrl: string | undefined, { profile: name, ca, cert, key, ...flags }: Options): Promise<void> {
  const environment = loadCallSettings()
  // A damaged profile is replaced.
  const old = await readProfile(name).catch(() => null)
  const url = givenUrl ?? await askForUrl(environment.url || old?.url || defaultUrl)
  // A new login to the same cluster keeps the certificates.
  const kept = old?.url === url ? old : null
  const connection: Profile = {
    url,
    ca: absolute(ca) ?? kept?.ca,
    cert: absolute(cert) ?? kept?.cert,
    key: absolute(key) ?? kept?.key,
  }
  connectWith(connection)
  const credentials = await credentialsFor(url, flags)
  connectWith({ ...connection, ...credentials })
  const { identity } = await whoami(url)
  const { user } = credentials
  const profile = { ...connection, ...user === undefined ? credentials : await exchange(url, user, identity) }
  await withProfileLock(name, () => saveProfile(name, profile))
  stdout.write(`logged in to ${url} as ${identity ?? 'anonymous'}\n`)
  const variables = (['url', 'token', 'tokenFile', 'tokenCommand', 'user'] as const).filter((setting) => environment[setting] !== '').map(variableName)
  if (variables.length > 0) {
    stderr.write(`changewell: ${variables.join(' and ')} in your environment replaces this profile. Unset it, or add --profile ${name} to each command.\n`)
  }
}

/** Returns a token instead of the password, if the cluster can create one. */
async function exchange (url: string, user: string, identity: string | null): Promise<Partial<Profile>> {
  // A script that logs in only once must keep working.
  const expiresSeconds = stdin.isTTY ? loginDays * 86_400 : undefined
  try {
    const { token } = await callOnce<LoginToken>(url, 'POST', '/auth/login', { expiresSeconds })
    if (expiresSeconds === undefined) return { token }
    return { token, expiresAt: new Date(Date.now() + expiresSeconds * 1000).toISOString() }
  } catch (error) {
    if (!(error instanceof RejectedError)) throw error
    const reason = lacksRoute(error) ? oldNodeTexts.login : error.message
    if (identity !== null) stderr.write(`changewell: the profile stores your password, because the cluster cannot replace it with a token. ${reason}\n`)
    return { user }
  }
}

function absolute (path: string | undefined): string | undefined {
  return path === undefined ? undefined : resolve(path)
}

async function askForUrl (proposal: string): Promise<string> {
  if (!stdin.isTTY) throw new ExplainedError('missing URL. Without a terminal, run: changewell login URL', 2)
  return (await ask(`URL of the cluster [${proposal}]: `)).trim() || proposal
}

async function credentialsFor (url: string, options: CredentialFlags): Promise<Partial<Profile>> {
  const credentials = await askForCredentials(url, options)
  const secret = credentials.token ?? credentials.user?.slice(credentials.user.indexOf(':') + 1)
  if (secret === '') throw new ExplainedError('the token or password is empty. The profile is unchanged.', 2)
  return credentials
}

async function askForCredentials (url: string, flags: CredentialFlags): Promise<Partial<Profile>> {
  const { token, tokenFile, user, sso, issuer } = flags
  if (sso || issuer !== undefined) return signInWithDevice(await openCall(url), issuer)
  if (tokenFile !== undefined) return { tokenFile: resolve(tokenFile) }
  if (token !== undefined) return { token }
  if (user?.includes(':')) return { user }
  if (user !== undefined) return { user: `${user}:${await readSecret('Password: ')}` }
  if (!await needsCredentials(url)) return {}
  if (stdin.isTTY && (await signInIssuers(await openCall(url))).length > 0) {
    stderr.write('This cluster has single sign-on. To use it, add --sso.\n')
  }
  const name = stdin.isTTY ? (await ask('User name (empty to use a token): ')).trim() : ''
  return name === '' ? { token: await readSecret('Token: ') } : { user: `${name}:${await readSecret('Password: ')}` }
}

/** Reads a password or token from the terminal, or from a pipe or file. */
async function readSecret (question: string): Promise<string> {
  if (!stdin.isTTY) return (await text(stdin)).replace(/\r?\n$/, '')
  const secret = await askSecret(question)
  if (secret.includes('\n')) throw new ExplainedError('a password or a token has only one line. Check the text that you have pasted.', 2)
  return secret
}

/** Returns false if a client certificate is sufficient, or if the cluster does not use authentication. */
async function needsCredentials (url: string): Promise<boolean> {
  try {
    const { identity, admin } = await whoami(url)
    return identity === null && !admin
  } catch (error) {
    if (error instanceof RejectedError && error.code !== undefined) return true
    throw error
  }
}

async function whoami (url: string): Promise<Caller> {
  return await callOnce(url, 'GET', '/whoami')
}
