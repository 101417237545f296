import { Problem } from '../../../model/problem.ts'
import type { Violations } from '../../../model/schema-violation.ts'
import type { WriteDraft } from '../../../model/types.ts'
import type { Database } from '../../../storage/database/database.ts'
import { CatchUp } from '../../raft/requests/catch-up.ts'
import type { DryRunOptions } from '../../seams/schemas.ts'
import { boundValuesOf, haveSameSchemas, type BoundValue } from './bindings.ts'
import type { SchemaChecker } from './checker.ts'
import { assertExistingValues, newSchemasOf, type NewSchema } from './existing-values.ts'
import { KeyOrder } from './key-order.ts'
import { withVisibleSchemas } from './visible-schemas.ts'

export interface SchemaGuardOptions {
  database: Database
  checker: SchemaChecker
  /** Resolves when this leader has applied everything that earlier leaders committed. */
  catchUp: () => Promise<void>
  /** Returns true if the state machine will return an earlier outcome instead of applying the write. */
  isRetry: (draft: WriteDraft) => Promise<boolean>
  /** Time for checking the existing values of a new schema. Writes to its collections wait in the meantime. */
  existingSeconds: number
  onRefused: (problem: Problem) => void
  onFailure: (error: Error, requestId: string) => void
}

/** The parts of `GatedWrite` that this file uses. */
export interface GuardedWrite {
  readonly draft: WriteDraft
  readonly requestId: string
  isWanted (): boolean
  pass (release?: () => void, isStillValid?: (write: GuardedWrite) => boolean): void
  refuse (problem: Problem | null): void
  earlierWrites (): Promise<void>
}

/** Holds back the puts that the new schemas of a write will bind, until the outcome of this write is known. */
interface Barrier {
  write: GuardedWrite
  /** The ids of the tenants with new schemas, by the name of the collection. */
  tenants: Map<string, Set<number>>
  opened: Promise<void>
}

/**
 * The two gates that keep invalid values out (docs/decisions/0100). `checkValues` runs before the hooks, and confirms
 * its result just before the write is proposed. `checkNewSchemas` runs last, when the write holds its locks.
 */
export class SchemaGuard {
  readonly #options: SchemaGuardOptions
  readonly #barriers = new Set<Barrier>()
  readonly #waiting = new Set<GuardedWrite>()
  readonly #order: KeyOrder
  #catchUp = new CatchUp()

  constructor (options: SchemaGuardOptions) {
    this.#options = options
    this.#order = new KeyOrder(() => options.database.catalog)
  }

  checkValues (write: GuardedWrite): void {
    if (!this.#catchUp.isDone) {
      const caughtUp = this.#catchUp.run(this.#options.catchUp)
      return this.#wait(write, caughtUp, () => this.checkValues(write), () => write.refuse(null))
    }
    if (write.draft.skipsSchemas === true) return write.pass()
    const earlier = this.#order.earlierThan(write.draft)
    if (earlier !== null) return this.#waitInOrder(write, earlier, () => this.checkValues(write))
    const values = this.#valuesOf(write)
    if (values instanceof Problem) return write.refuse(values)
    if (values.length === 0) return write.pass(undefined, this.#isStillUnbound)
    const barrier = this.#barrierOf(write, values)
    if (barrier !== undefined) return this.#waitInOrder(write, barrier.opened, () => this.checkValues(write))
    const isStillValid = (): boolean => {
      const current = this.#valuesOf(write)
      return !(current instanceof Problem) && this.#barrierOf(write, current) === undefined &&
        haveSameSchemas(values, current)
    }
    if (this.#options.checker.acceptsAtOnce(values)) return write.pass(undefined, isStillValid)
    const isWanted = (): boolean => this.#isWanted(write)
    const checking = this.#options.checker.check(values, isWanted).then(async (found) => {
      // The refusal also lists the stored values that violate a new schema.
      if (found.violations.length > 0) await this.#assertExistingValues(write.draft, { isWanted }, { found })
    }).then(() => false, async (error: Error) => {
      if (await this.#options.isRetry(write.draft)) return true
      throw error
    })
    this.#waitInOrder(write, checking, (isRetry) => write.pass(undefined, isRetry ? undefined : isStillValid))
  }

  checkNewSchemas (write: GuardedWrite): void {
    const schemas = this.#newSchemasOf(write)
    if (schemas instanceof Problem) return write.refuse(schemas)
    if (schemas.length === 0) return write.pass()
    let resolve!: () => void
    const opened = new Promise<void>((_resolve) => { resolve = _resolve })
    const tenants: Barrier['tenants'] = new Map()
    for (const { tenant, collection } of schemas) {
      tenants.set(collection, (tenants.get(collection) ?? new Set<number>()).add(tenant.id))
    }
    const barrier = { write, tenants, opened }
    this.#barriers.add(barrier)
    const open = (): void => {
      this.#barriers.delete(barrier)
      resolve()
    }
    if (write.draft.skipsSchemas === true) return write.pass(open)
    const checking = write.earlierWrites().then(async () => {
      if (await this.#options.isRetry(write.draft)) return
      await this.#assertExistingValues(write.draft, { isWanted: () => this.#isWanted(write) })
    })
    this.#wait(write, checking, () => write.pass(open), (error) => {
      open()
      this.#refuse(write, error)
    })
  }

  /**
   * Makes the checks of both gates for a write that will not be made. Any node can do this after a read barrier.
   *
   * @param seconds time for checking the existing values of a new schema
   * @throws Problem if the write would be refused
   */
  async dryRun (draft: WriteDraft, options: DryRunOptions, seconds: number): Promise<void> {
    if (draft.skipsSchemas === true) return
    const { isWanted, reader } = options
    const { catalog } = this.#options.database
    let values = boundValuesOf(catalog, draft)
    if (reader !== undefined) values = values.map((value) => withVisibleSchemas(catalog, reader.access, value))
    const found = await this.#options.checker.check(values, isWanted, reader?.owner)
    await this.#assertExistingValues(draft, options, { found, seconds })
  }

  /** Refuses all waiting writes, because this node is no longer the leader or shuts down. */
  abandon (): void {
    this.#catchUp = new CatchUp()
    this.#barriers.clear()
    const waiting = [...this.#waiting]
    this.#waiting.clear()
    for (const write of waiting) {
      this.#order.leave(write.draft)
      write.refuse(null)
    }
  }

  #isWanted (write: GuardedWrite): boolean {
    return this.#waiting.has(write) && write.isWanted()
  }

  /** Continues the write when the promise settles, unless the write was abandoned. */
  #wait<Result> (
    write: GuardedWrite, promise: Promise<Result>, next: (result: Result) => void,
    fail = (error: unknown): void => this.#refuse(write, error)
  ): void {
    this.#waiting.add(write)
    const resume = (step: () => void): void => {
      if (!this.#waiting.delete(write)) return
      step()
      if (!this.#waiting.has(write)) this.#order.leave(write.draft)
    }
    promise.then((result) => resume(() => next(result)), (error: unknown) => resume(() => fail(error)))
  }

  #waitInOrder<Result> (write: GuardedWrite, promise: Promise<Result>, next: (result: Result) => void): void {
    this.#order.enter(write.draft)
    this.#wait(write, promise, next)
  }

  #refuse (write: GuardedWrite, error: unknown): void {
    const { database: { catalog }, onRefused, onFailure } = this.#options
    if (!(error instanceof Problem)) {
      onFailure(error as Error, write.requestId)
      return write.refuse(new Problem('INTERNAL', { requestId: write.requestId }))
    }
    // The problem contains the current names of tenants, which the caller may not be allowed to see.
    const { expectedTenantNames = [] } = write.draft
    const renamed = expectedTenantNames.find(({ id, name }) => (catalog.tenant(id)?.name ?? null) !== name)
    if (renamed !== undefined) return write.refuse(new Problem('TENANT_RENAMED', { tenant: renamed.id }))
    onRefused(error)
    write.refuse(error)
  }

  /** Returns the values that a schema binds or that a barrier holds back. */
  #valuesOf ({ draft }: GuardedWrite): readonly BoundValue[] | Problem {
    const isWanted = this.#barriers.size === 0 ? undefined : this.#hasBarrier
    try {
      return boundValuesOf(this.#options.database.catalog, draft, isWanted)
    } catch (error) {
      return asProblem(error)
    }
  }

  readonly #isStillUnbound = (write: GuardedWrite): boolean => {
    const values = this.#valuesOf(write)
    return !(values instanceof Problem) && values.length === 0
  }

  readonly #hasBarrier = (path: readonly number[] | null, collection: string): boolean => (
    this.#barrierAt(path, collection) !== undefined)

  /** @param except a write does not wait for its own barrier */
  #barrierAt (path: readonly number[] | null, collection: string, except?: GuardedWrite): Barrier | undefined {
    for (const barrier of this.#barriers) {
      const ids = barrier.write === except ? undefined : barrier.tenants.get(collection)
      if (ids !== undefined && (path === null || path.some((id) => ids.has(id)))) return barrier
    }
    return undefined
  }

  #barrierOf (write: GuardedWrite, values: readonly BoundValue[]): Barrier | undefined {
    if (this.#barriers.size === 0) return undefined
    for (const { path, collection } of values) {
      // Only a value for an unknown tenant id has no path.
      const barrier = this.#barrierAt(path.length === 0 ? null : path, collection, write)
      if (barrier !== undefined) return barrier
    }
    return undefined
  }

  #newSchemasOf ({ draft }: GuardedWrite): NewSchema[] | Problem {
    try {
      return newSchemasOf(this.#options.database.catalog, draft.then)
    } catch (error) {
      return asProblem(error)
    }
  }

  #assertExistingValues (
    { then }: WriteDraft, { isWanted, reader }: DryRunOptions,
    options: { found?: Violations, seconds?: number } = {}
  ): Promise<void> {
    const { database, checker, existingSeconds } = this.#options
    const { found = { violations: [] }, seconds = existingSeconds } = options
    const check = (values: readonly BoundValue[]): Promise<Violations> => checker.check(values, isWanted, reader?.owner)
    return assertExistingValues(database, then, { check, isWanted, seconds, found })
  }
}

/** Throws other errors again. */
function asProblem (error: unknown): Problem {
  if (error instanceof Problem) return error
  throw error
}
