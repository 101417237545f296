import { spawn } from 'node:child_process'
import type { Socket } from 'node:net'
import { keepAlive } from '../../clients/node/src/wait.ts'
import { escapeLine } from '../../lib/escape-controls.ts'
import { ExplainedError } from '../../lib/explained-error.ts'
import { environmentWith } from '../../app/config.ts'

/** A token with less time may expire before its request arrives, so the request waits for the renewal. */
const requestMs = 2000

/** Minimum time between two runs of the command. */
const pauseMs = 1000

/** A token that shows no expiry is replaced after this time. */
const opaqueMs = 60_000

const timeoutMs = 30_000

/** Maximum characters that are kept of the output of a command, and of its errors. */
const outputMax = 65_536

/** Thrown if the command fails, and there is no valid token. */
export class NoTokenError extends ExplainedError {
  /** When the last token has expired, in milliseconds since 1970. */
  readonly expiredAt: number

  constructor ({ message }: Error, expiredAt: number) {
    super(message)
    this.expiredAt = expiredAt
  }
}

/** The token that the command of `--token-command` prints. */
export class TokenCommand {
  readonly #command: string
  /** A command that calls `changewell` must not start itself again. */
  readonly #environment = environmentWith([['CHANGEWELL_TOKEN_COMMAND', '']])
  #token = ''
  #expiresAt = -Infinity
  #renewAt = -Infinity
  #renewal: Promise<void> | null = null
  /** Set if the last run has failed. */
  #failure: Error | null = null

  constructor (command: string) {
    this.#command = command
  }

  /**
   * Returns the token. After half of its lifetime, renews it in the background, so that a slow or failing issuer delays
   * no request.
   *
   * @param isUpload true to wait for that renewal, because the token must last until the end of the request
   * @throws NoTokenError
   */
  async token (isUpload = false): Promise<string> {
    if (Date.now() >= this.#renewAt) this.#renewal ??= this.#renew().finally(() => { this.#renewal = null })
    const needsNewToken = isUpload || this.#expiresAt - Date.now() <= requestMs
    if (this.#renewal !== null && needsNewToken) await keepAlive(this.#renewal)
    if (this.#failure !== null && this.#expiresAt <= Date.now()) throw new NoTokenError(this.#failure, this.#expiresAt)
    return this.#token
  }

  async #renew (): Promise<void> {
    try {
      this.#token = tokenIn(await outputOf(this.#command, this.#environment))
      const lifetimeMs = lifetimeMsOf(this.#token)
      this.#expiresAt = Date.now() + (lifetimeMs ?? Infinity)
      this.#renewAt = Date.now() + (lifetimeMs === null ? opaqueMs : Math.max(lifetimeMs / 2, pauseMs))
      this.#failure = null
    } catch (error) {
      this.#renewAt = Date.now() + pauseMs
      this.#failure = error as Error
    }
  }
}

/** Runs a command in a shell. It does not keep this process running, and ends with it. */
function outputOf (command: string, env: NodeJS.ProcessEnv): Promise<string> {
  // With a process group of its own, a signal also reaches the programs that the shell has started.
  const hasGroup = process.platform !== 'win32'
  const child = spawn(command, { shell: true, env, detached: hasGroup, stdio: ['ignore', 'pipe', 'pipe'] })
  const output = { stdout: '', stderr: '' }
  for (const name of ['stdout', 'stderr'] as const) {
    const stream = child[name] as Socket
    stream.unref().setEncoding('utf8').on('data', (text: string) => { output[name] = (output[name] + text).slice(0, outputMax) })
  }
  child.unref()
  function kill (): void {
    try {
      process.kill(hasGroup ? -child.pid! : child.pid!, 'SIGKILL')
    } catch {}
  }
  process.once('exit', kill)
  let timer: NodeJS.Timeout
  return new Promise<string>((resolve, reject) => {
    timer = setTimeout(() => {
      kill()
      reject(failure(`did not end within ${timeoutMs / 1000} seconds`))
    }, timeoutMs).unref()
    child.on('error', ({ code }: NodeJS.ErrnoException) => reject(failure(`cannot start (${code})`)))
    child.on('close', (code, signal) => {
      if (code === 0) resolve(output.stdout)
      else reject(failure(`ended with ${signal ?? `exit code ${code}`}${quoted(output.stderr)}`))
    })
  }).finally(() => {
    clearTimeout(timer)
    process.off('exit', kill)
  })
}

/** Returns the last line of the errors of a command. A long word can be a token, so it is hidden. */
function quoted (stderr: string): string {
  const line = stderr.trim().split('\n').at(-1)!.replace(/[\w-]{20,}[\w.-]*/g, '[hidden]').slice(0, 300)
  return line === '' ? '' : ` (${escapeLine(line)})`
}

/** The output is a token, or the response of an OAuth server (RFC 6749, section 5.1) or of GitHub Actions. */
function tokenIn (output: string): string {
  const response = objectIn(output)
  const token = response === null ? output.trim() : response.access_token ?? response.value
  // RFC 6750, section 2.1
  if (typeof token === 'string' && /^[\w.~+/-]+=*$/.test(token)) return token
  throw failure('printed neither a token nor JSON with "access_token" or "value"')
}

/** Returns the remaining time of a JWT, or null for another token. */
function lifetimeMsOf (token: string): number | null {
  const { exp, iat } = objectIn(Buffer.from(token.split('.')[1] ?? '', 'base64url').toString()) ?? {}
  if (typeof exp !== 'number') return null
  // The clock of this machine can be behind that of the issuer.
  const now = Math.max(Date.now(), typeof iat === 'number' ? iat * 1000 : 0)
  return exp * 1000 - now
}

function objectIn (text: string): Record<string, unknown> | null {
  try {
    const value = JSON.parse(text)
    return typeof value === 'object' ? value : null
  } catch {
    return null
  }
}

/** The message has neither the command nor its output, because both can contain a secret. */
function failure (fact: string): ExplainedError {
  return new ExplainedError(`the token command ${fact}. Check --token-command (CHANGEWELL_TOKEN_COMMAND).`)
}
