import { hash } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import type { FastifyBaseLogger } from 'fastify'
import { FileChanges } from '../../../lib/disk/file-changes.ts'
import { encodingFault, linesOf, type Fault, type Parsed } from './parsing.ts'
import { parseHtpasswd, type Hashes } from './password-file.ts'
import { defaultPolicy, parsePolicy, type Policy } from './policy-file.ts'
import { parseTokens, Tokens } from './token-file.ts'
import { encodingOf } from '../../../formats/config/parse/decode-text.ts'

export interface AuthFilePaths {
  authHtpasswd: string
  authTokens: string
  authPolicy: string
}

/** Interval between checks for changed files. */
const pollMs = 1000

/** Number of reloads for each kind of file, by result. */
export type ReloadCounts = Record<string, { loaded: number, refused: number }>

/** A password, token or policy file is invalid. The message lists all faults of all files. */
export class AuthFilesError extends Error {
  readonly code = 'AUTH_FILES'

  constructor (lines: readonly string[]) {
    super(`invalid authentication files:\n${lines.map((line) => `  ${line}`).join('\n')}`)
    this.name = 'AuthFilesError'
  }
}

/** The password, token and policy files. Reloads changed files, and keeps the last valid version of each. */
export class AuthFiles {
  readonly passwords: WatchedFile<Hashes>
  readonly tokens: WatchedFile<Tokens>
  readonly policy: WatchedFile<Policy>
  readonly counts: ReloadCounts
  readonly #logger: FastifyBaseLogger
  readonly #onChange: () => void
  #timer: NodeJS.Timeout | undefined
  #reloading: Promise<void> = Promise.resolve()

  constructor (paths: AuthFilePaths, logger: FastifyBaseLogger, onChange: () => void) {
    const { authHtpasswd, authTokens, authPolicy } = paths
    this.passwords = new WatchedFile({
      contents: 'passwords', setting: 'CHANGEWELL_AUTH_HTPASSWD', path: authHtpasswd, parse: parseHtpasswd, initialValue: new Map(), logger,
    })
    this.tokens = new WatchedFile({
      contents: 'tokens', setting: 'CHANGEWELL_AUTH_TOKENS', path: authTokens, parse: parseTokens, initialValue: new Tokens(), logger,
    })
    this.policy = new WatchedFile({
      contents: 'rights', setting: 'CHANGEWELL_AUTH_POLICY', path: authPolicy, parse: parsePolicy, initialValue: defaultPolicy, logger,
    })
    this.#logger = logger
    this.#onChange = onChange
    this.counts = Object.fromEntries(this.#all().map(({ contents }) => [contents, { loaded: 0, refused: 0 }]))
  }

  get isConfigured (): boolean {
    return this.#all().some(({ isConfigured }) => isConfigured)
  }

  /** Identifies the loaded content of each file, by the name of its setting. Omits settings that are not set. */
  get digests (): Record<string, string> {
    const files = this.#all().filter(({ isConfigured }) => isConfigured)
    return Object.fromEntries(files.map(({ setting, digest }) => [setting, digest]))
  }

  /** Sorted names of all callers in the files. A caller with a client certificate is missing if the policy omits it. */
  get identities (): string[] {
    const names = [...this.passwords.value.keys(), ...this.tokens.value.identities(), ...this.policy.value.names]
    return [...new Set(names)].sort()
  }

  /** Returns true if a password or a token in the files has this name. */
  hasCredentials (name: string): boolean {
    return this.passwords.value.has(name) || this.tokens.value.identities().has(name)
  }

  /**
   * Loads all files, and starts to poll them for changes.
   *
   * @param hasClientCa whether client certificates can identify callers
   * @throws {AuthFilesError} with every fault of every file
   */
  async open (hasClientCa: boolean): Promise<void> {
    const results = await Promise.all(this.#all().map((file) => file.load()))
    const lines = results.flatMap((result) => result.result === 'refused' ? result.lines : [])
    const canAuthenticate = hasClientCa || this.passwords.isConfigured || this.tokens.isConfigured
    const [name] = this.policy.value.names
    if (!canAuthenticate && name !== undefined) {
      lines.push(`${this.policy.path}: the policy has rights for ${JSON.stringify(name)}, but authentication is not configured; set ` +
        'CHANGEWELL_AUTH_HTPASSWD, CHANGEWELL_AUTH_TOKENS or CHANGEWELL_CLIENT_CA, or grant rights only to "anonymous".')
    }
    if (lines.length > 0) throw new AuthFilesError(lines)
    if (!hasClientCa) this.#warnAboutUnknownIdentities()
    this.#timer = setInterval(() => { this.#reload((file) => file.poll()) }, pollMs).unref()
  }

  /** Reloads all files, even if they did not change. */
  async reload (): Promise<void> {
    this.#reload((file) => file.load())
    await this.#reloading
  }

  async close (): Promise<void> {
    clearInterval(this.#timer)
    await this.#reloading
  }

  #all (): [WatchedFile<Hashes>, WatchedFile<Tokens>, WatchedFile<Policy>] {
    return [this.passwords, this.tokens, this.policy]
  }

  /** Runs reloads in sequence, so that an older version of a file cannot replace a newer one. */
  #reload (load: (file: Pick<WatchedFile<unknown>, 'load' | 'poll'>) => Promise<LoadResult>): void {
    this.#reloading = this.#reloading.then(async () => {
      const results = await Promise.all(this.#all().map(load))
      this.#all().forEach((file, index) => this.#report(file, results[index]!))
      if (results.some(({ result }) => result === 'loaded')) this.#onChange()
    })
  }

  #report ({ contents, path }: { contents: string, path: string }, result: LoadResult): void {
    const counts = this.counts[contents]!
    if (result.result === 'loaded') {
      counts.loaded++
      this.#logger.info({ path }, `reloaded ${contents}`)
    } else if (result.result === 'refused') {
      counts.refused++
      this.#logger.error({ path, faults: result.lines }, `failed to reload ${contents}, keeping the previous version`)
    }
  }

  /** Warns about identities in the policy that have no credentials, because their names may be misspelled. */
  #warnAboutUnknownIdentities (): void {
    const known = new Set([...this.passwords.value.keys(), ...this.tokens.value.identities()])
    const unknown = this.policy.value.names.filter((name) => !known.has(name))
    if (unknown.length === 0) return
    this.#logger.warn({ identities: unknown }, 'policy contains identities without credentials')
  }
}

interface WatchedFileOptions<Value> {
  /** Kind of contents, for logs and metrics: `passwords`. */
  contents: string
  /** Name of the setting that contains the path. */
  setting: string
  /** Path of the file. Empty if the setting is not set. */
  path: string
  parse: (text: string) => Parsed<Value>
  /** The value while no file is loaded. */
  initialValue: Value
  logger: FastifyBaseLogger
}

type LoadResult = { result: 'unchanged' | 'loaded' } | { result: 'refused', lines: string[] }

/** A file that is reloaded when it changes. An invalid file does not replace the last valid version. */
class WatchedFile<Value> {
  readonly contents: string
  readonly setting: string
  readonly path: string
  readonly #parse: (text: string) => Parsed<Value>
  readonly #logger: FastifyBaseLogger
  #value: Value
  #text: string | null = null
  readonly #changes = new FileChanges()

  constructor ({ contents, setting, path, parse, initialValue, logger }: WatchedFileOptions<Value>) {
    this.contents = contents
    this.setting = setting
    this.path = path
    this.#parse = parse
    this.#logger = logger
    this.#value = initialValue
  }

  get isConfigured (): boolean {
    return this.path !== ''
  }

  get value (): Value {
    return this.#value
  }

  /** Ignores comments, empty lines, indentation and line ends. */
  get digest (): string {
    return hash('sha256', [...linesOf(this.#text ?? '')].map(({ content }) => content).join('\n')).slice(0, 8)
  }

  /** Loads the file, even if it did not change. */
  async load (): Promise<LoadResult> {
    if (!this.isConfigured) return { result: 'unchanged' }
    await this.#changes.markLoaded([this.path])
    let text: string
    try {
      const bytes = await readFile(this.path)
      text = new TextDecoder(encodingOf(bytes)).decode(bytes)
    } catch (error) {
      return { result: 'refused', lines: [this.#line({ line: 0, reason: `cannot read the file (${(error as NodeJS.ErrnoException).code}); check ${this.setting} and the file permissions` })] }
    }
    if (text === this.#text) return { result: 'unchanged' }
    const undecoded = encodingFault(text)
    const { value, faults } = this.#parse(text)
    if (faults.length > 0) {
      return { result: 'refused', lines: (undecoded === null ? faults : [undecoded]).map((fault) => this.#line(fault)) }
    }
    // Earlier releases accept such a file, so it must not stop a node.
    if (undecoded !== null) this.#logger.warn({ fault: this.#line(undecoded) }, 'access file has misread characters')
    this.#text = text
    this.#value = value
    return { result: 'loaded' }
  }

  async poll (): Promise<LoadResult> {
    return this.isConfigured && await this.#changes.poll([this.path]) ? this.load() : { result: 'unchanged' }
  }

  #line ({ line, reason }: Fault): string {
    return `${this.path}${line === 0 ? '' : `:${line}`}: ${reason}.`
  }
}
