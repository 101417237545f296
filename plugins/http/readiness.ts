import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'

declare module 'fastify' {
  interface FastifyInstance {
    readiness: Readiness
  }
}

/** Returns why the node cannot serve requests, or null. The check runs often and must be fast. */
type ReadinessCheck = () => string | null

/** Combines the readiness checks of all plugins. A draining node is not ready, but still serves requests. */
class Readiness {
  readonly #checks = new Map<string, ReadinessCheck>()
  readonly #warnings = new Map<string, ReadinessCheck>()
  #draining: string | null = null
  #drainCheck: ReadinessCheck = () => null
  #isStopping = false

  /** @throws Error if the name is taken */
  register (name: string, check: ReadinessCheck): void {
    if (this.#checks.has(name)) throw new Error(`readiness check ${name} already exists`)
    this.#checks.set(name, check)
  }

  /**
   * Registers a check that reports a problem of the cluster. A failure of this check does not make the node unready.
   */
  registerWarning (name: string, check: ReadinessCheck): void {
    this.#warnings.set(name, check)
  }

  /** Runs all checks, including those that do not affect readiness. */
  checks (): Record<string, string | null> {
    return { ...runAll(this.#checks), ...runAll(this.#warnings) }
  }

  /** Returns the failed checks, such as `storage: the disk is full`. Ignores draining. */
  reasons (): string[] {
    return failed(runAll(this.#checks))
  }

  /** Returns the failed checks that do not affect readiness. */
  warnings (): string[] {
    return failed(runAll(this.#warnings))
  }

  /** The reason for draining, or null. */
  get draining (): string | null {
    return this.#isStopping ? 'the node is shutting down' : this.#drainCheck() ?? this.#draining
  }

  /** True between `drain` and `undrain`. */
  get isDrainedByOperator (): boolean {
    return this.#draining !== null
  }

  /** Makes load balancers stop sending requests. The node serves the requests that still arrive. */
  drain (reason: string): void {
    this.#draining = reason
  }

  undrain (): void {
    this.#draining = null
  }

  /** Drains the node while the check returns a reason, so that `undrain` has no effect. */
  drainWhile (check: ReadinessCheck): void {
    this.#drainCheck = check
  }

  /** Drains the node for good, so that `undrain` has no effect. */
  stop (): void {
    this.#isStopping = true
  }
}

/** Runs the checks. A check that throws an error counts as failed. */
function runAll (checks: ReadonlyMap<string, ReadinessCheck>): Record<string, string | null> {
  return Object.fromEntries([...checks].map(([name, check]) => {
    try {
      return [name, check()]
    } catch (error) {
      return [name, `the check failed: ${(error as Error).message}`]
    }
  }))
}

function failed (results: Record<string, string | null>): string[] {
  return Object.entries(results).flatMap(([name, reason]) => reason === null ? [] : [`${name}: ${reason}`])
}

async function readiness (app: FastifyInstance): Promise<void> {
  app.decorate('readiness', new Readiness())
  app.addHook('preClose', async () => app.readiness.stop())
}

export default fp(readiness, { name: 'readiness', fastify: '5.x' })
