import type { ConnectionOptions, Source } from '../../../clients/node/src/http.ts'
import { loadCallSettings } from '../../../app/config.ts'

/** A program can still have a token that was replaced. */
const tokensMax = 10

/** Knows the credentials of this command, so that reports can leave them out. */
export class Credentials {
  /** The options for a replica. They note each token and private key that it uses. */
  readonly options: ConnectionOptions
  readonly #fixed: string[]
  #tokens: string[] = []

  constructor (options: ConnectionOptions) {
    const { token, key } = options
    const { username, password } = new URL([options.url].flat()[0]!)
    const user = decodeURIComponent(`${username}:${password}`)
    const basic = password === '' ? [] : [decodeURIComponent(password), Buffer.from(user).toString('base64')]
    // A program inherits these variables even if an option replaces them.
    const settings = loadCallSettings()
    const inherited = [settings.token, settings.user.replace(/^[^:]*:?/, '')]
    this.#fixed = [token, key, ...basic, ...inherited].filter((each) => typeof each === 'string')
    this.options = { ...options, token: this.#noting(token), key: this.#noting(key) }
  }

  get secrets (): string[] {
    return [...this.#fixed, ...this.#tokens]
  }

  #noting (source: Source | undefined): Source | undefined {
    return typeof source === 'function' ? async () => this.#note(await source()) : source
  }

  #note (token: string): string {
    this.#tokens = [...new Set([token, ...this.#tokens])].slice(0, tokensMax)
    return token
  }
}
