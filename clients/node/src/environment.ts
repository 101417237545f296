import { createHash } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { isAbsolute, join } from 'node:path'
import { parseAddress, withoutCredentials } from './address.ts'
import { messageOf } from './error.ts'
import type { ConnectionOptions, Source } from './http.ts'
import { Nodes } from './nodes.ts'
import { openReplica, type Replica, type ReplicaOptions } from './replica.ts'
import { tokenReader } from './token-file.ts'
import { warn } from './warn.ts'

type Environment = Readonly<Record<string, string | undefined>>

/** Options of `connect`. Each one replaces its environment variables. */
export interface ConnectOptions extends Omit<ReplicaOptions, 'url' | 'folder' | 'inherit'> {
  /** Default: `CHANGEWELL_URL`, or `http://localhost:9000`. */
  url?: ConnectionOptions['url'] | undefined
  /** False keeps the copy only in memory. Default: a subfolder of `CHANGEWELL_CACHE`, or of `~/.cache/changewell`. */
  folder?: string | false | undefined
  /** If false, the replica lacks the values that ancestors share. Default: true. */
  inherit?: boolean | undefined
  /** The variables to read. Default: `process.env`. */
  environment?: Environment | undefined
}

const openMs = 30_000

/**
 * Opens a replica with the environment variables of the command `changewell`. It inherits, and keeps a copy on disk.
 * Without a copy and without `signal`, it waits at most 30 seconds for a node.
 *
 * @throws TypeError if a variable is invalid, or names a file that cannot be read
 * @throws the same errors as `openReplica`
 */
export async function connect ({ environment = process.env, ...options }: ConnectOptions): Promise<Replica> {
  const variable = (name: string): string | undefined => environment[name] || undefined
  const urls = options.url === undefined ? urlsOf(variable('CHANGEWELL_URL')) : [options.url].flat()
  const hasToken = (options.token ?? options.tokenFile) !== undefined
  const hasCertificate = (options.cert ?? options.key) !== undefined
  return await openReplica({
    ...options,
    ...hasToken ? { url: urls } : await credentialsOf(urls, variable),
    ...hasCertificate ? {} : await certificateOf(variable),
    ca: options.ca ?? await pemOf('CHANGEWELL_CALL_CA', 'CERTIFICATE', variable),
    folder: options.folder === false ? undefined : options.folder ?? folderOf(urls, variable),
    inherit: options.inherit ?? true,
    signal: options.signal ?? AbortSignal.timeout(openMs),
  })
}

/** Returns undefined for an empty variable. */
type Variable = (name: string) => string | undefined

function urlsOf (list = 'http://localhost:9000'): string[] {
  const urls = list.split(',').map((url) => url.trim())
  if (urls.every((url) => parseAddress(url) !== null)) return urls
  // A password can contain a comma, so the error has nothing that precedes the last @.
  throw new TypeError(`CHANGEWELL_URL has an invalid URL: ${withoutCredentials(list)}. Example: https://cw-1:9000,https://cw-2:9000`)
}

async function credentialsOf (urls: string[], variable: Variable): Promise<ConnectionOptions> {
  const names = ['CHANGEWELL_TOKEN', 'CHANGEWELL_TOKEN_FILE', 'CHANGEWELL_USER']
  const given = names.filter((name) => variable(name) !== undefined)
  if (given.length > 1) throw new TypeError(`Set only one of ${given.join(' and ')}.`)
  const [token, tokenFile, user] = names.map(variable)
  if (token !== undefined && !/^[!-~]+$/.test(token.trim())) {
    throw new TypeError('CHANGEWELL_TOKEN must contain only the token, as one word of ASCII text.')
  }
  if (tokenFile !== undefined) {
    // The error lacks the path, which can be the token.
    await readFile(tokenFile).catch(({ code }) => {
      throw new TypeError(`Cannot read the file in CHANGEWELL_TOKEN_FILE (${code}). Correct the path.`)
    })
    await tokenReader(tokenFile)().catch((error) => { throw new TypeError(`CHANGEWELL_TOKEN_FILE: ${messageOf(error)}`) })
  }
  if (user === undefined) return { url: urls, token, tokenFile }
  if (!user.includes(':')) throw new TypeError('CHANGEWELL_USER must have the form name:password.')
  const credentials = encodeURIComponent(user).replace('%3A', ':')
  return { url: urls.map((url) => url.replace(/^(\s*https?:\/*)([^/?#]*@)?/i, `$1${credentials}@`)) }
}

async function certificateOf (variable: Variable): Promise<Pick<ConnectionOptions, 'cert' | 'key'>> {
  const [cert, key] = ['CHANGEWELL_CALL_CERT', 'CHANGEWELL_CALL_KEY']
  if ((variable(cert) === undefined) !== (variable(key) === undefined)) throw new TypeError(`Set both ${cert} and ${key}, or neither.`)
  return { cert: await pemOf(cert, 'CERTIFICATE', variable), key: await pemOf(key, 'PRIVATE KEY', variable) }
}

/** Returns a function that reads the file again, because certificates are renewed while a program runs. */
async function pemOf (name: string, label: string, variable: Variable): Promise<Source | undefined> {
  const path = variable(name)
  if (path === undefined) return undefined
  if (path.includes('-----BEGIN')) throw new TypeError(`${name} must be the path of a file, not its content.`)
  const read = async (): Promise<string> => {
    const text = await readFile(path, 'utf8').catch(({ code }) => { throw new TypeError(`${name}: cannot read ${path} (${code}).`) })
    if (!text.includes(`${label}-----`)) throw new TypeError(`${name}: ${path} contains no ${label.toLowerCase()} in PEM format.`)
    // OpenSSL skips blocks that are indented or follow a byte order mark.
    return text.split(/\r\n?|\n/).map((line) => line.trim()).join('\n')
  }
  await read()
  return read
}

/** Each cluster has its own folder, because clusters can have tenants with the same name. */
function folderOf (urls: string[], variable: Variable): string | undefined {
  // The XDG Base Directory Specification ignores relative paths.
  const below = (base = '', path: string): string | undefined => isAbsolute(base) ? join(base, path) : undefined
  const cache = variable('CHANGEWELL_CACHE') ?? below(variable('XDG_CACHE_HOME'), 'changewell') ??
    below(variable('HOME') ?? variable('USERPROFILE'), '.cache/changewell')
  const bases = new Nodes(urls).configured.map(({ base }) => base).sort()
  if (cache !== undefined) return join(cache, createHash('sha256').update(bases.join()).digest('hex').slice(0, 16))
  warn('HOME is not set, so there is no copy for a start during an outage. Set CHANGEWELL_CACHE.')
  return undefined
}
