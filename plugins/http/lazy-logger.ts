import type { FastifyBaseLogger } from 'fastify'

type Child = FastifyBaseLogger['child']
type Log = FastifyBaseLogger['info']

/**
 * A child logger that is created when it is first used. Most requests log nothing, but have up to four nested loggers,
 * and pino needs about as much time to create them as the route needs to read a key.
 */
export class LazyLogger implements FastifyBaseLogger {
  readonly #parent: FastifyBaseLogger
  readonly #bindings: Parameters<Child>[0]
  readonly #options: Parameters<Child>[1]
  #created: FastifyBaseLogger | null = null

  constructor (parent: FastifyBaseLogger, bindings: Parameters<Child>[0], options?: Parameters<Child>[1]) {
    this.#parent = parent
    this.#bindings = bindings
    this.#options = options
  }

  child (bindings: Parameters<Child>[0], options?: Parameters<Child>[1]): FastifyBaseLogger {
    return new LazyLogger(this, bindings, options)
  }

  get #logger (): FastifyBaseLogger {
    const parent = this.#parent instanceof LazyLogger ? this.#parent.#logger : this.#parent
    return (this.#created ??= parent.child(this.#bindings, this.#options))
  }

  get level (): string { return this.#logger.level }
  fatal (...args: unknown[]): void { this.#logger.fatal(...args as Parameters<Log>) }
  error (...args: unknown[]): void { this.#logger.error(...args as Parameters<Log>) }
  warn (...args: unknown[]): void { this.#logger.warn(...args as Parameters<Log>) }
  info (...args: unknown[]): void { this.#logger.info(...args as Parameters<Log>) }
  debug (...args: unknown[]): void { this.#logger.debug(...args as Parameters<Log>) }
  trace (...args: unknown[]): void { this.#logger.trace(...args as Parameters<Log>) }
  silent (): void {}
}
