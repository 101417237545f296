import { randomInt, randomUUID } from 'node:crypto'
import { hostname } from 'node:os'
import { parse } from 'node:path'
import { assertName } from './checks.ts'
import type { Step } from './step.ts'
import type { Rejection } from './validation.ts'

/** Identifies a replica in the list of the consumers of its tenant. */
export interface ConsumerOptions {
  /** Name of the service, with at most 128 characters. Default: the file name of the program. */
  name?: string | undefined
  /**
   * Distinguishes the processes of a service, with at most 128 characters. Default: host name, process id and a random
   * number.
   */
  instance?: string | undefined
  /** Up to 32 collections that the program uses. Writers to other collections do not wait for it. Default: all. */
  collections?: readonly string[] | undefined
  /** If true, a step counts as applied only after `replica.confirm`. Default: as soon as it is in the copy. */
  manual?: boolean | undefined
}

/** The body of `POST /tenants/{tenant}/consumers`. */
export interface Report {
  name: string
  instance: string
  revision: number
  collections?: readonly string[] | undefined
  inherit?: true | undefined
  rejected?: { revision: number, reason: string } | undefined
}

const nameLengthMax = 128
const collectionsMax = 32
const reasonLengthMax = 1000

/** Two containers can have the same host name and the same process id. */
export function newInstance (): string {
  return `${shorten(hostname(), nameLengthMax - 30)}:${process.pid}:${randomInt(1e7, 1e8)}`
}

/** Tracks which revision the program has applied, and which it has rejected. */
export class Consumer {
  /** Links the streams to the reports, so that nodes notice when the process ends. */
  readonly headers = { 'changewell-consumer': randomUUID() }
  readonly #identity: Omit<Report, 'revision' | 'rejected'>
  readonly #isManual: boolean
  /** Revision of the last step that concerns the program. */
  #step = 0
  #confirmed = 0
  #rejected: Report['rejected']

  /** @throws TypeError if an option is invalid */
  constructor (options: ConsumerOptions, inherit: boolean) {
    const {
      name = labelOf(parse(process.argv[1] ?? '').name) || 'node',
      instance = newInstance(),
      collections,
    } = options
    for (const [option, text] of Object.entries({ name, instance })) {
      assertName(`The option "consumer.${option}"`, text)
      if (labelOf(text) !== text) {
        throw new TypeError(`The option "consumer.${option}" must have at most ${nameLengthMax} characters, and no control characters`)
      }
    }
    // A node would refuse each report, and the replica ignores such errors.
    if (collections !== undefined && !(Array.isArray(collections) && collections.length <= collectionsMax)) {
      throw new TypeError(`The option "consumer.collections" must be an array of at most ${collectionsMax} names. Omit it for all collections.`)
    }
    for (const collection of collections ?? []) assertName('The name of a collection', collection)
    this.#identity = { name, instance, collections, inherit: inherit || undefined }
    this.#isManual = options.manual === true
  }

  /** Call this method for the first copy, which the program must apply like a step. */
  start (revision: number): void {
    // After a restore, earlier revisions belong to another history.
    if (revision < this.#step) this.#confirmed = 0
    if (revision < this.#step || !this.#isManual) this.#rejected = undefined
    this.#step = revision
  }

  /** Call this method before the program sees the step. */
  add ({ revision, changes }: Step): void {
    const { collections } = this.#identity
    if (changes.some(({ collection }) => collections?.includes(collection) ?? true)) this.start(revision)
  }

  confirm (revision: number): void {
    this.#confirmed = Math.max(this.#confirmed, revision)
    if (this.#rejected !== undefined && revision >= this.#rejected.revision) this.#rejected = undefined
  }

  reject (revision: number, reason: string): void {
    this.#confirmed = Math.max(0, Math.min(this.#confirmed, revision - 1))
    this.#rejected = { revision, reason: shorten(reason, reasonLengthMax) }
  }

  /** @param copyRevision the revision of the copy, which also advances without a step */
  report (copyRevision: number): Report {
    const rejected = this.#rejected
    const isUnconfirmed = this.#isManual && this.#confirmed < this.#step
    const received = isUnconfirmed ? Math.min(this.#confirmed, copyRevision) : copyRevision
    const revision = rejected === undefined ? received : Math.max(0, Math.min(received, rejected.revision - 1))
    return { ...this.#identity, revision, rejected }
  }

  /** Returns the report for a state that has not passed the validation. */
  reportOf ({ acceptedRevision, revision, reason }: Rejection): Report {
    return { ...this.report(acceptedRevision), rejected: { revision, reason: shorten(reason, reasonLengthMax) } }
  }
}

/** Returns the part of a text that a node accepts as a name. */
function labelOf (text: string): string {
  return shorten(text.replace(/\p{Cc}/gu, ''), nameLengthMax)
}

/** Does not split a surrogate pair. */
function shorten (text: string, lengthMax: number): string {
  return [...text.slice(0, 2 * lengthMax)].slice(0, lengthMax).join('')
}
