/* A source is a ConfigMap or a Secret with the annotation. The controller writes its data. */
import { shortList } from '../../../../../lib/amounts.ts'
import { targetOf, type Target } from '../../../../api/target.ts'
import { isDangerous, isText } from '../../variables.ts'
import {
  digestOf, fieldManager, idOf, isRefusal, labelOf, marks, type Action, type Collection,
  type DataObject, type Facts, type Value,
} from './types.ts'

/** The keys and values of an object. A Secret has its values in Base64. */
export type Data = Map<string, string>

/** A workload that reads a source. */
export interface Reader {
  label: string
  uid: string
  requiredKeys: string[]
}

/** The next step towards the committed values. Empty if the object has them. */
export interface Progress {
  action?: Action
  /** Says why the values cannot be written. */
  fault?: string
  /** Says why they cannot be written now. */
  obstacle?: string
}

/** The newest values of a source, and the next step towards them. */
export type Delivery = Progress & { collection: Collection | undefined }

/** The collection of a source without and with a trial. Undefined if it does not exist. */
export interface Change {
  committed: Collection | undefined
  tried: Collection | undefined
}

/** The limit of Kubernetes for a ConfigMap or a Secret. */
const dataBytesMax = 1024 * 1024

/** These field managers have no manifest, so they never write a key again. */
const formerManagers = ['kubectl-create', 'before-first-apply']

export const secretAdvice =
  'Give a Secret the same annotation, add it to the pods, and give the controller a key.'

export class Source {
  readonly object: DataObject
  readonly label: string
  /** The tenant and the collection, as the annotation has them. */
  readonly origin: string
  /** Undefined if the annotation is invalid. */
  readonly target: Target | undefined
  readonly readers: Reader[] = []
  /** A Secret brings the sealed values of the collection to a reader. */
  hasSecret = false
  /** Undefined while no node confirms the values. */
  delivery: Delivery | undefined
  readonly #data: Data
  readonly #annotations: Record<string, string>
  /** The keys that the controller has written or shares. */
  readonly #ownKeys: Set<string>

  constructor (object: DataObject) {
    this.object = object
    this.label = labelOf(object)
    this.#annotations = object.metadata.annotations!
    this.origin = this.#annotations[marks.collection]?.trim() ?? ''
    this.target = targetOf(this.origin)
    this.#data = new Map(Object.entries(object.data ?? {}))
    this.#ownKeys = new Set(this.#keysOf((manager) => manager === fieldManager))
  }

  /** The object has the newest values. */
  get isDelivered (): boolean {
    const { delivery } = this
    return delivery !== undefined && delivery.action === undefined && delivery.fault === undefined
  }

  /**
   * Returns the name of the last change, or undefined for a reader that has come after it. The
   * first change of an object has only the hash of its data, and later ones also have a serial.
   */
  changeFor (uid: string): string | undefined {
    const readers = this.#annotations[marks.readers]?.split(',') ?? []
    return readers.includes(uid) ? this.#annotations[marks.change] : undefined
  }

  /** Returns true for a Secret with the collection of the other source, and a reader of it. */
  carriesSealedOf ({ origin, readers }: Source): boolean {
    if (this.object.kind !== 'Secret' || this.origin !== origin) return false
    const readsBoth = ({ uid }: Reader): boolean => this.readers.some((own) => own.uid === uid)
    return readers.length === 0 || readers.some(readsBoth)
  }

  /** Returns the keys that the controller writes. A ConfigMap gets no sealed value. */
  dataOf ({ values }: Collection): Data {
    const isSecret = this.object.kind === 'Secret'
    const data: Data = new Map()
    for (const [key, { text, isSealed }] of values) {
      if (isSecret) data.set(key, Buffer.from(text).toString('base64'))
      else if (!isSealed) data.set(key, text)
    }
    return data
  }

  /** Returns the whole data of the object after a write of these values. */
  wholeDataOf (collection: Collection): Data {
    const foreign = [...this.#data].filter(([key]) => !this.#ownKeys.has(key))
    return new Map([...foreign, ...this.dataOf(collection)])
  }

  /** Returns all reasons why no pod may get these values. */
  faultsOf (collection: Collection | undefined): string[] {
    if (collection === undefined) {
      return [`the collection ${this.origin} does not exist, so ${this.label} stays as it is. ` +
        'Create the collection, or correct the annotation.']
    }
    const faults: string[] = []
    if (this.object.immutable) faults.push(`${this.label} is immutable. Use a mutable one.`)
    const data = this.dataOf(collection)
    for (const key of data.keys()) {
      const fault = this.#faultOfValue(key, collection.values.get(key)!)
      if (fault !== undefined) faults.push(`the key ${JSON.stringify(key)} ${fault}`)
    }
    for (const key of this.#changedKeysOf(data).filter((key) => !data.has(key))) {
      const name = JSON.stringify(key)
      if (collection.values.has(key) && !this.hasSecret) {
        faults.push(`${this.label} would lose the sealed key ${name}. ${secretAdvice}`)
      }
      const reader = this.readers.find(({ requiredKeys }) => requiredKeys.includes(key))
      if (reader === undefined) continue
      faults.push(`the pods of ${reader.label} cannot start without the key ${name}`)
    }
    return faults
  }

  /** Returns a fault that only the values of a trial have. */
  newFaultOf ({ committed, tried }: Change): string | undefined {
    const known = new Set(this.faultsOf(committed))
    return this.faultsOf(tried).find((fault) => !known.has(fault))
  }

  /** Says why the committed values cannot be written, unless the trial may repair this. */
  lastingFaultOf ({ committed, tried }: Change, facts: Facts): string | undefined {
    const known = new Set(this.faultsOf(committed))
    const lasting = this.faultsOf(tried).find((fault) => known.has(fault))
    if (lasting !== undefined || committed === undefined || tried === undefined) return lasting

    const [before, after] = [this.dataOf(committed), this.dataOf(tried)]
    const unwritten = this.#changedKeysOf(before)
    const stillUnwritten = unwritten.filter((key) => after.get(key) !== this.#data.get(key))
    const conflict = this.conflictOf(stillUnwritten)
    if (conflict !== undefined) return conflict

    // Any key of a failed write can be its cause, and any key at all can make it too large.
    const { action, fault, obstacle } = this.progressTo(committed, facts)
    if (action === undefined) return undefined
    const isTooLarge = Buffer.byteLength([...before.values()].join('')) > dataBytesMax
    const mayRepair = isTooLarge || unwritten.some((key) => after.get(key) !== before.get(key))
    return mayRepair ? undefined : fault ?? obstacle
  }

  /** Says which of the keys another program declares. It would write its own values again. */
  conflictOf (keys: Iterable<string>): string | undefined {
    const asked = new Set(keys)
    for (const { manager } of this.object.metadata.managedFields ?? []) {
      if (manager === fieldManager || formerManagers.includes(manager!)) continue
      const shared = this.#keysOf((each) => each === manager).filter((key) => asked.has(key))
      if (shared.length === 0) continue
      // A rollout cuts a long reason, so the fix comes early.
      return `${manager} also sets ${shortList(shared)} in ${this.label}. Remove these keys from ` +
        'the manifest, or delete them from the object. The controller then writes them.'
    }
    return undefined
  }

  /** Like `conflictOf`, for the keys that a write of these values would change. */
  conflictWith (collection: Collection): string | undefined {
    return this.conflictOf(this.#changedKeysOf(this.dataOf(collection)))
  }

  progressTo (collection: Collection | undefined, facts: Facts): Progress {
    const [fault] = this.faultsOf(collection)
    if (fault !== undefined) return { fault }
    const data = this.dataOf(collection!)
    const claim = this.#claimOf(data)
    if (claim !== undefined) return progressOf(claim, facts)
    const conflict = this.conflictWith(collection!)
    if (conflict !== undefined) return { fault: conflict }
    const isWritten = this.#changedKeysOf(data).length === 0 &&
      this.#annotations[marks.hash] === saltedHashOf(this.object, data)
    return isWritten ? {} : progressOf(this.#writeOf(data), facts)
  }

  #faultOfValue (key: string, { text, fault }: Value): string | undefined {
    if (fault !== undefined) return `is sealed: ${fault}`
    const allowed = this.#annotations[marks.allow]?.split(',').map((name) => name.trim()) ?? []
    if (isDangerous(key) && !allowed.includes(key)) {
      return `could take over the program. Delete it, or add it to ${marks.allow} of ${this.label}.`
    }
    if (isText(text)) return undefined
    return 'contains a null character or invalid Unicode. Encode it, for example with Base64.'
  }

  /**
   * Shares the keys that already have their values. They then stay when server-side apply removes
   * them from a manifest. A patch would not do, because it owns only the fields that it changes.
   */
  #claimOf (data: Data): Action | undefined {
    const isNew = ([key, text]: [string, string]): boolean => (
      !this.#ownKeys.has(key) && data.get(key) === text)
    const present = [...this.#data]
    if (!present.some(isNew)) return undefined
    const claimed = present.filter((entry) => isNew(entry) || this.#ownKeys.has(entry[0]))
    const { kind, metadata: { name, uid, resourceVersion } } = this.object
    const body = { metadata: { name, uid, resourceVersion }, data: Object.fromEntries(claimed) }
    return { verb: 'apply', kind, name, body }
  }

  #writeOf (data: Data): Action {
    const { kind, metadata: { name, resourceVersion } } = this.object
    const changed = this.#changedKeysOf(data)
    const hash = saltedHashOf(this.object, data)
    const previous = this.#annotations[marks.hash]
    const annotations = { [marks.hash]: hash }
    // If only the object has lost its data, the pods still have the right values.
    if (changed.length > 0 && hash !== previous) {
      // An undo must not restore the earlier template. Kubernetes would keep its pods, although
      // each container that has started in between has the values that were undone.
      const serial = previous === undefined ? '' : `.${digestOf(resourceVersion).slice(0, 8)}`
      annotations[marks.change] = hash + serial
      annotations[marks.readers] = this.readers.map(({ uid }) => uid).sort().join()
    }
    const patch = Object.fromEntries(changed.map((key) => [key, data.get(key) ?? null]))
    const message = changed.length === 0
      ? `the data already has the values of ${this.origin}`
      : `wrote the values of ${this.origin}, which has changed ${shortList(changed)}`
    return {
      verb: 'patch',
      kind,
      name,
      body: { metadata: { resourceVersion, annotations }, data: patch },
      notice: { about: this.object, type: 'Normal', reason: 'Synchronized', message },
    }
  }

  #changedKeysOf (data: Data): string[] {
    const keys = new Set([...data.keys(), ...this.#ownKeys])
    return [...keys].filter((key) => data.get(key) !== this.#data.get(key))
  }

  /** https://kubernetes.io/docs/reference/using-api/server-side-apply/#field-management */
  #keysOf (isSelected: (manager: string | undefined) => boolean): string[] {
    return (this.object.metadata.managedFields ?? [])
      .filter(({ manager }) => isSelected(manager))
      .flatMap(({ fieldsV1 }) => Object.keys(fieldsV1?.['f:data'] ?? {}))
      .flatMap((field) => field.startsWith('f:') ? field.slice('f:'.length) : [])
  }
}

/** All readers of pods see the hash. Without the UID of a Secret, they cannot guess its values. */
export function saltedHashOf (object: DataObject, data: Data): string {
  const salt = object.kind === 'Secret' ? object.metadata.uid : ''
  return digestOf([salt, [...data].sort(([a], [b]) => a < b ? -1 : 1)])
}

/** Adds the result of the last attempt to an action that writes data. */
export function progressOf (action: Action, { failures }: Facts): Progress {
  const failure = failures.get(idOf(action))
  if (failure === undefined) return { action }
  const reason = `cannot write the ${action.kind}: ${failure.message}`
  if (isRefusal(failure)) return { action, fault: reason }
  return { action, obstacle: reason }
}
