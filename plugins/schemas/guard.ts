import { decodeCollectionUpdate } from '../../model/collection-update.ts'
import { Problem } from '../../model/problem.ts'
import type { WriteProposal } from '../../model/types.ts'
import type { Database } from '../../storage/database/database.ts'
import { boundValuesOf, haveSameSchemas, type BoundValue } from './bindings.ts'
import type { SchemaChecker } from './checker.ts'
import { assertExistingValues, type NewSchema } from './existing-values.ts'
import { KeyOrder } from './key-order.ts'

export interface SchemaGuardOptions {
  database: Database
  checker: SchemaChecker
  /** Resolves when this leader has applied everything that earlier leaders committed. */
  catchUp: () => Promise<void>
  /** Returns true if the state machine will return an earlier outcome instead of applying the write. */
  isRetry: (proposal: WriteProposal) => Promise<boolean>
  /** Time for checking the existing values of a new schema. Writes to its collections wait in the meantime. */
  existingSeconds: number
  onRefused: (problem: Problem) => void
  onFailure: (error: Error, requestId: string) => void
}

/** The parts of `StagedWrite` that this file uses. */
export interface GuardedWrite {
  readonly proposal: WriteProposal
  readonly requestId: string
  isWanted (): boolean
  pass (release?: () => void, isStillValid?: (write: GuardedWrite) => boolean): void
  refuse (problem: Problem | null): void
  earlierWrites (): Promise<void>
}

/** Holds back the puts that a new schema will bind, until the outcome of the schema is known. */
interface Gate {
  tenant: number
  collection: string
  opened: Promise<void>
}

/**
 * The two stages that keep invalid values out (docs/decisions/0101). `checkValues` runs before the hooks, and confirms
 * its result just before the write is proposed. `checkNewSchemas` runs last, when the write holds its locks.
 */
export class SchemaGuard {
  readonly #options: SchemaGuardOptions
  readonly #gates = new Set<Gate>()
  readonly #waiting = new Set<GuardedWrite>()
  readonly #order: KeyOrder
  #isCaughtUp = false
  #catchingUp: Promise<void> | null = null

  constructor (options: SchemaGuardOptions) {
    this.#options = options
    this.#order = new KeyOrder(() => options.database.catalog)
  }

  checkValues (write: GuardedWrite): void {
    if (!this.#isCaughtUp) {
      return this.#wait(write, this.#catchUp(), () => this.checkValues(write), () => write.refuse(null))
    }
    if (write.proposal.skipsSchemas === true) return write.pass()
    const earlier = this.#order.earlierThan(write.proposal)
    if (earlier !== null) return this.#waitInOrder(write, earlier, () => this.checkValues(write))
    const values = this.#valuesOf(write)
    if (values instanceof Problem) return write.refuse(values)
    if (values.length === 0) return write.pass(undefined, this.#isStillUnbound)
    const gate = this.#gateOf(values)
    if (gate !== undefined) return this.#waitInOrder(write, gate.opened, () => this.checkValues(write))
    const isStillValid = (): boolean => {
      const current = this.#valuesOf(write)
      return !(current instanceof Problem) && this.#gateOf(current) === undefined && haveSameSchemas(values, current)
    }
    if (this.#options.checker.acceptsAtOnce(values)) return write.pass(undefined, isStillValid)
    const checking = this.#assertValid(values, () => this.#isWanted(write)).then(() => false, async (error: Error) => {
      if (await this.#options.isRetry(write.proposal)) return true
      throw error
    })
    this.#waitInOrder(write, checking, (isRetry) => write.pass(undefined, isRetry ? undefined : isStillValid))
  }

  checkNewSchemas (write: GuardedWrite): void {
    const schemas = this.#newSchemasOf(write.proposal)
    if (schemas.length === 0) return write.pass()
    let resolve!: () => void
    const opened = new Promise<void>((_resolve) => { resolve = _resolve })
    const gates = schemas.map(({ tenant, collection }) => ({ tenant: tenant.id, collection, opened }))
    for (const gate of gates) this.#gates.add(gate)
    const open = (): void => {
      for (const gate of gates) this.#gates.delete(gate)
      resolve()
    }
    if (write.proposal.skipsSchemas === true) return write.pass(open)
    const checking = write.earlierWrites().then(async () => {
      if (await this.#options.isRetry(write.proposal)) return
      await this.#assertExistingValues(schemas, this.#options.existingSeconds, () => this.#isWanted(write))
    })
    this.#wait(write, checking, () => write.pass(open), (error) => {
      open()
      this.#refuse(write, error)
    })
  }

  /**
   * Makes the checks of both stages for a write that will not be made. Any node can do this after a read barrier.
   *
   * @param existingSeconds time for checking the existing values of a new schema
   * @throws Problem if the write would be refused
   */
  async dryRun (proposal: WriteProposal, existingSeconds: number): Promise<void> {
    if (proposal.skipsSchemas === true) return
    const values = boundValuesOf(this.#options.database.catalog, proposal)
    if (values.length > 0) await this.#assertValid(values, () => true)
    await this.#assertExistingValues(this.#newSchemasOf(proposal), existingSeconds, () => true)
  }

  /** Refuses all waiting writes, because this node is no longer the leader or shuts down. */
  abandon (): void {
    this.#isCaughtUp = false
    this.#catchingUp = null
    this.#gates.clear()
    const waiting = [...this.#waiting]
    this.#waiting.clear()
    for (const write of waiting) {
      this.#order.leave(write.proposal)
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
      if (!this.#waiting.has(write)) this.#order.leave(write.proposal)
    }
    promise.then((result) => resume(() => next(result)), (error: unknown) => resume(() => fail(error)))
  }

  #waitInOrder<Result> (write: GuardedWrite, promise: Promise<Result>, next: (result: Result) => void): void {
    this.#order.enter(write.proposal)
    this.#wait(write, promise, next)
  }

  #refuse (write: GuardedWrite, error: unknown): void {
    const { database: { catalog }, onRefused, onFailure } = this.#options
    if (!(error instanceof Problem)) {
      onFailure(error as Error, write.requestId)
      return write.refuse(new Problem('INTERNAL', { requestId: write.requestId }))
    }
    // The problem contains the current names of tenants, which the caller may not be allowed to see.
    const { expectedTenantNames = [] } = write.proposal
    const renamed = expectedTenantNames.find(({ id, name }) => (catalog.tenant(id)?.name ?? null) !== name)
    if (renamed !== undefined) return write.refuse(new Problem('TENANT_RENAMED', { tenant: renamed.id }))
    onRefused(error)
    write.refuse(error)
  }

  #catchUp (): Promise<void> {
    if (this.#catchingUp !== null) return this.#catchingUp
    const catchingUp = this.#options.catchUp().then(() => {
      if (this.#catchingUp === catchingUp) this.#isCaughtUp = true
    }).finally(() => {
      if (this.#catchingUp === catchingUp) this.#catchingUp = null
    })
    return (this.#catchingUp = catchingUp)
  }

  /** Returns the values that a schema binds or that a gate holds back. */
  #valuesOf ({ proposal }: GuardedWrite): readonly BoundValue[] | Problem {
    try {
      return boundValuesOf(this.#options.database.catalog, proposal, this.#gates.size === 0 ? undefined : this.#hasGate)
    } catch (error) {
      if (error instanceof Problem) return error
      throw error
    }
  }

  readonly #isStillUnbound = (write: GuardedWrite): boolean => {
    const values = this.#valuesOf(write)
    return !(values instanceof Problem) && values.length === 0
  }

  readonly #hasGate = (path: readonly number[] | null, collection: string): boolean => (
    this.#gateAt(path, collection) !== undefined)

  #gateAt (path: readonly number[] | null, collection: string): Gate | undefined {
    for (const gate of this.#gates) {
      if (gate.collection === collection && (path === null || path.includes(gate.tenant))) return gate
    }
    return undefined
  }

  #gateOf (values: readonly BoundValue[]): Gate | undefined {
    if (this.#gates.size === 0) return undefined
    for (const { path, collection } of values) {
      // Only a value for an unknown tenant id has no path.
      const gate = this.#gateAt(path.length === 0 ? null : path, collection)
      if (gate !== undefined) return gate
    }
    return undefined
  }

  /** Omits tenants that the write creates. They have no values, and their locks hold other writes back. */
  #newSchemasOf ({ then }: WriteProposal): NewSchema[] {
    const schemas: NewSchema[] = []
    for (const { type, tenant: reference, collection, data } of then) {
      if (type !== 'collection-update') continue
      const update = decodeCollectionUpdate(data!)
      const tenant = this.#options.database.catalog.tenant(reference!)
      if (tenant === null || !('pattern' in update) || update.schema === null) continue
      schemas.push({ tenant, collection: collection!, pattern: update.pattern, text: update.schema })
    }
    return schemas
  }

  async #assertValid (values: readonly BoundValue[], isWanted: () => boolean): Promise<void> {
    const found = await this.#options.checker.check(values, isWanted)
    if (found.violations.length > 0) throw new Problem('SCHEMA_VIOLATED', found)
  }

  async #assertExistingValues (schemas: readonly NewSchema[], seconds: number, isWanted: () => boolean): Promise<void> {
    const { database, checker } = this.#options
    for (const schema of schemas) await assertExistingValues(database, checker, schema, seconds, isWanted)
  }
}
