import { randomInt } from 'node:crypto'

/**
 * Lock modes: shared, exclusive, and the intention to lock a child resource in one of these modes (Gray et al. 1976,
 * "Granularity of locks in a shared data base"). Each mode is a bit, so that a set of modes fits in a number.
 */
export const modes = { IS: 1, IX: 2, S: 4, X: 8 } as const

export type Mode = typeof modes[keyof typeof modes]

const { IS, IX, S, X } = modes

const conflictsOfMode: Record<Mode, number> = { [IS]: X, [IX]: S | X, [S]: IX | X, [X]: IS | IX | S | X }

/** For each set of modes, the modes that conflict with it. */
const conflicts = Array.from({ length: 16 }, (_, set) => (
  Object.values(modes).reduce((sum, mode) => (set & mode) === 0 ? sum : sum | conflictsOfMode[mode], 0)))

function conflictsWith (set: number, other: number): boolean {
  return (conflicts[set]! & other) !== 0
}

/** Returns the mode for the parents of a locked resource. */
function intentionOf (mode: Mode): Mode {
  return mode === S || mode === IS ? IS : IX
}

export const modeNames = ['IS', 'IX', 'S', 'SIX', 'X'] as const

export type ModeName = typeof modeNames[number]

/** Returns the name of the strongest mode in a set. SIX is S and IX together. */
export function nameOf (set: number): ModeName {
  if ((set & X) !== 0) return 'X'
  if ((set & S) !== 0) return (set & IX) !== 0 ? 'SIX' : 'S'
  return (set & IX) !== 0 ? 'IX' : 'IS'
}

type Node<Owner> = LockNode<Hold<Owner>>
type ClaimOf<Owner> = Claim<Hold<Owner>>

/** Maximum number of unused tree nodes to keep for reuse. Each key of a write needs a tree node for a short time. */
const freeNodesMax = 8192

export interface Lock extends Resource {
  mode: Mode
}

/** All locks of one owner. The owner requests and releases them together. */
export interface Hold<Owner> {
  readonly owner: Owner
  readonly onGranted: () => void
  /** Linked list of the claims of this hold. */
  first: ClaimOf<Owner> | null
  last: ClaimOf<Owner> | null
  /** Number of claims that are not granted yet. */
  blocked: number
  isReleased: boolean
  /** Neighbors in the linked list of all holds, from the oldest to the newest. */
  older: Hold<Owner> | null
  newer: Hold<Owner> | null
}

/** A resource with the owners of its locks, in the order of their requests. */
export interface LockedResource<Owner> {
  resource: Resource
  holders: { owner: Owner, modes: number }[]
  waiters: { owner: Owner, modes: number }[]
}

/**
 * Hierarchical locks with fair queues. The table has no timeouts and no limits: `LockManager` adds them.
 *
 * A hold joins all its queues in one step, so it waits only for older holds. Deadlocks are therefore impossible.
 */
export class LockTable<Owner> {
  #root = new LockNode<Hold<Owner>>(null, '')
  #nodes = 0
  readonly #freeNodes: Node<Owner>[] = []
  #oldest: Hold<Owner> | null = null
  #newest: Hold<Owner> | null = null
  #size = 0
  /** Granted holds whose `onGranted` was not called yet. */
  #granted: Hold<Owner>[] = []
  #isNotifying = false

  /** Number of lock requests, granted or waiting. */
  get size (): number {
    return this.#size
  }

  /** Number of nodes in the lock tree. */
  get nodes (): number {
    return this.#nodes
  }

  /**
   * Requests the locks. If `blocked` is 0 in the returned hold, all locks are granted. Otherwise, `onGranted` is called
   * later.
   */
  acquire (locks: readonly Lock[], owner: Owner, onGranted: () => void): Hold<Owner> {
    const hold: Hold<Owner> = {
      owner, onGranted, first: null, last: null, blocked: 0, isReleased: false, older: this.#newest, newer: null,
    }
    let node = this.#root
    for (let at = 0; at < locks.length; at++) {
      const lock = locks[at]!
      if (at === 0 || !areSiblings(lock, locks[at - 1]!)) node = this.#addClaims(hold, lock)
      else this.#addClaim(hold, this.#child(node.parent!, node.siblings!, lock.key!), lock.mode)
    }
    for (let claim = hold.first; claim !== null; claim = claim.next) {
      claim.node.newest = null
      if (!claim.node.acquire(claim)) hold.blocked++
    }
    if (this.#newest === null) this.#oldest = hold
    else this.#newest.newer = hold
    this.#newest = hold
    this.#size++
    return hold
  }

  /**
   * Releases the granted locks of a hold, and removes its waiting claims from the queues. A second call does nothing.
   */
  release (hold: Hold<Owner>): void {
    if (hold.isReleased) return
    hold.isReleased = true
    let granted: ClaimOf<Owner>[] | null = null
    const { first } = hold
    this.#unlink(hold)
    for (let claim = first; claim !== null; claim = claim.next) {
      granted = claim.node.release(claim, granted)
      if (claim.node.users === 0) this.#prune(claim.node)
    }
    if (granted === null) return
    // Update all queues before the first callback, because a callback may call `acquire` or `release`.
    for (const { hold: other } of granted) if (--other.blocked === 0) this.#granted.push(other)
    this.#notifyGranted()
  }

  /** Calls `onGranted` in a loop. Nested calls would overflow the stack if many callbacks released their own hold. */
  #notifyGranted (): void {
    if (this.#isNotifying) return
    this.#isNotifying = true
    try {
      for (let granted = this.#granted; granted.length > 0; granted = this.#granted) {
        this.#granted = []
        for (const hold of granted) if (!hold.isReleased) hold.onGranted()
      }
    } finally {
      this.#isNotifying = false
    }
  }

  /** Releases all holds without calling `onGranted`. */
  clear (): void {
    for (let hold = this.#oldest; hold !== null; hold = hold.newer) hold.isReleased = true
    this.#oldest = this.#newest = null
    this.#size = 0
    this.#root = new LockNode(null, '')
    this.#nodes = 0
  }

  /** Returns all locked resources, those with the oldest holds first. */
  resources (): LockedResource<Owner>[] {
    const resources = new Map<Node<Owner>, LockedResource<Owner>>()
    for (let hold = this.#oldest; hold !== null; hold = hold.newer) {
      const { owner } = hold
      for (let claim = hold.first; claim !== null; claim = claim.next) {
        const { node, modes } = claim
        if (!resources.has(node)) resources.set(node, { resource: this.#resourceOf(node), holders: [], waiters: [] })
        resources.get(node)![node.isWaiting(claim) ? 'waiters' : 'holders'].push({ owner, modes })
      }
    }
    return [...resources.values()]
  }

  #unlink (hold: Hold<Owner>): void {
    const { older, newer } = hold
    // A caller may keep a reference to the released hold. Without this step, the hold would keep newer holds in memory.
    hold.older = hold.newer = null
    hold.first = hold.last = null
    if (older === null) this.#oldest = newer
    else older.newer = newer
    if (newer === null) this.#newest = older
    else newer.older = older
    this.#size--
  }

  /** Adds a claim for the resource and one for each of its parents. Returns the tree node of the resource. */
  #addClaims (hold: Hold<Owner>, { tenant, collection, key, mode }: Lock): Node<Owner> {
    const intention = intentionOf(mode)
    let node = this.#root
    for (let at = 0; at < tenant.length; at++) {
      node.tenants ??= new ChildNodes()
      node = this.#child(node, node.tenants, tenant[at]!)
      this.#addClaim(hold, node, collection === undefined && at === tenant.length - 1 ? mode : intention)
    }
    if (collection === undefined) return node
    node.parts ??= new ChildNodes()
    node = this.#child(node, node.parts, collection)
    this.#addClaim(hold, node, key === undefined ? mode : intention)
    if (key === undefined) return node
    node.parts ??= new ChildNodes()
    node = this.#child(node, node.parts, key)
    this.#addClaim(hold, node, mode)
    return node
  }

  #child (parent: Node<Owner>, children: ChildNodes<Hold<Owner>>, name: string): Node<Owner> {
    const hash = hashOf(name)
    const found = children.get(name, hash)
    if (found !== null) return found
    const node = this.#freeNodes.pop() ?? new LockNode<Hold<Owner>>(parent, name)
    node.parent = parent
    node.name = name
    node.hash = hash
    node.siblings = children
    children.add(node)
    parent.users++
    this.#nodes++
    return node
  }

  #addClaim (hold: Hold<Owner>, node: Node<Owner>, mode: Mode): void {
    const { newest } = node
    if (newest !== null) {
      newest.modes |= mode
      return
    }
    const claim: ClaimOf<Owner> = { hold, node, modes: mode, next: null }
    node.newest = claim
    if (hold.last === null) hold.first = claim
    else hold.last.next = claim
    hold.last = claim
  }

  /** Removes the tree node and its parents if they are unused. */
  #prune (node: Node<Owner>): void {
    let at = node
    while (at.users === 0 && at.parent !== null) {
      const { parent } = at
      if (at.siblings === null) return
      at.siblings.remove(at)
      at.siblings = at.tenants = at.parts = null
      at.name = ''
      parent.users--
      this.#nodes--
      if (this.#freeNodes.length < freeNodesMax) this.#freeNodes.push(at)
      at = parent
    }
  }

  #resourceOf (node: Node<Owner>): Resource {
    const parts: string[] = []
    let at = node
    for (; at.parent !== null && at.parent.parts?.get(at.name) === at; at = at.parent) parts.unshift(at.name)
    const tenant: string[] = []
    for (; at.parent !== null; at = at.parent) tenant.unshift(at.name)
    const [collection, key] = parts
    return {
      tenant, ...(collection === undefined ? {} : { collection }), ...(key === undefined ? {} : { key }),
    }
  }
}

/** Returns true if both locks are for keys, and need the same claims on the same parents. */
function areSiblings (a: Lock, b: Lock): boolean {
  return a.key !== undefined && b.key !== undefined && a.mode === b.mode &&
    a.tenant === b.tenant && a.collection === b.collection
}

/** A tenant, collection or key to lock. */
interface Resource {
  /** Segments of the tenant's name. */
  tenant: readonly string[]
  collection?: string
  key?: string
}

/** The lock modes that one hold needs on one node of the lock tree. */
interface Claim<Hold> {
  readonly hold: Hold
  readonly node: LockNode<Hold>
  modes: number
  /** Next claim of the same hold. The claims form a linked list, because an array for each hold would cost more. */
  next: Claim<Hold> | null
}

/**
 * A resource in the lock tree. The tree contains a resource while a hold has a claim on the resource or on one of its
 * descendants.
 *
 * A claim is granted if it conflicts with no earlier claim on the same resource. This includes earlier claims that are
 * still waiting, so a later claim never delays a waiting claim.
 */
class LockNode<Hold> {
  parent: LockNode<Hold> | null
  name: string
  hash = 0
  nextInBucket: LockNode<Hold> | null = null
  /** The list of the parent that contains this tree node. Null after the tree node was removed. */
  siblings: ChildNodes<Hold> | null = null
  /** Child tenants. */
  tenants: ChildNodes<Hold> | null = null
  /** The collections of a tenant, or the keys of a collection. */
  parts: ChildNodes<Hold> | null = null
  /**
   * The claim of the hold that `LockTable.acquire` is creating, otherwise null. A hold has only one claim per resource,
   * even if it needs several lock modes.
   */
  newest: Claim<Hold> | null = null
  /** Number of claims and child nodes. The tree node is removed when this number is 0. */
  users = 0
  // Number of granted claims in each mode.
  #shared = 0
  #exclusive = 0
  #intentShared = 0
  #intentExclusive = 0
  #queue: Set<Claim<Hold>> | null = null

  constructor (parent: LockNode<Hold> | null, name: string) {
    this.parent = parent
    this.name = name
  }

  /** Returns true if the claim is granted immediately. Otherwise, adds the claim to the queue. */
  acquire (claim: Claim<Hold>): boolean {
    this.users++
    if (!conflictsWith(claim.modes, this.#grantedModes) && !this.#conflictsWithQueue(claim.modes)) {
      this.#count(claim.modes, 1)
      return true
    }
    this.#queue ??= new Set()
    this.#queue.add(claim)
    return false
  }

  /** Removes a claim. If waiting claims can now be granted, adds them to `granted`. Returns `granted`. */
  release (claim: Claim<Hold>, granted: Claim<Hold>[] | null): Claim<Hold>[] | null {
    this.users--
    const queue = this.#queue
    if (queue === null || !queue.delete(claim)) this.#count(claim.modes, -1)
    if (queue === null) return granted
    let earlierModes = this.#grantedModes
    for (const waiting of queue) {
      if (!conflictsWith(waiting.modes, earlierModes)) {
        queue.delete(waiting)
        this.#count(waiting.modes, 1)
        granted ??= []
        granted.push(waiting)
      }
      earlierModes |= waiting.modes
      if ((earlierModes & modes.X) !== 0) break
    }
    if (queue.size === 0) this.#queue = null
    return granted
  }

  isWaiting (claim: Claim<Hold>): boolean {
    return this.#queue?.has(claim) ?? false
  }

  get #grantedModes (): number {
    return (this.#intentShared > 0 ? modes.IS : 0) | (this.#intentExclusive > 0 ? modes.IX : 0) |
      (this.#shared > 0 ? modes.S : 0) | (this.#exclusive > 0 ? modes.X : 0)
  }

  #conflictsWithQueue (set: number): boolean {
    if (this.#queue === null) return false
    for (const waiting of this.#queue) if (conflictsWith(set, waiting.modes)) return true
    return false
  }

  #count (set: number, difference: number): void {
    if ((set & modes.IS) !== 0) this.#intentShared += difference
    if ((set & modes.IX) !== 0) this.#intentExclusive += difference
    if ((set & modes.S) !== 0) this.#shared += difference
    if ((set & modes.X) !== 0) this.#exclusive += difference
  }
}

/** Random, so that clients cannot choose names with the same hash. */
const hashSeed = randomInt(2 ** 30)

/** Returns a hash of 30 bits, which V8 stores without an allocation. */
function hashOf (name: string): number {
  let hash = hashSeed
  for (let at = 0; at < name.length; at++) {
    hash = Math.imul(hash ^ name.charCodeAt(at), 0x5bd1e995)
    hash ^= hash >>> 15
  }
  return hash >>> 2
}

/**
 * Children of a tree node, by name: a hash table with chaining. A `Map` allocates a new table after every few thousand
 * additions and deletions, and its old tables keep young objects alive.
 */
class ChildNodes<Hold> {
  #buckets: Array<LockNode<Hold> | null> = [null]
  #size = 0

  get (name: string, hash = hashOf(name)): LockNode<Hold> | null {
    let child = this.#buckets[hash & (this.#buckets.length - 1)]!
    while (child !== null && (child.hash !== hash || child.name !== name)) child = child.nextInBucket!
    return child
  }

  add (child: LockNode<Hold>): void {
    if (this.#size++ > this.#buckets.length / 2) this.#grow()
    this.#link(child)
  }

  remove (child: LockNode<Hold>): void {
    this.#size--
    const bucket = child.hash & (this.#buckets.length - 1)
    let before = this.#buckets[bucket]!
    if (before === child) this.#buckets[bucket] = child.nextInBucket
    else {
      while (before.nextInBucket !== child) before = before.nextInBucket!
      before.nextInBucket = child.nextInBucket
    }
    child.nextInBucket = null
  }

  #link (child: LockNode<Hold>): void {
    const bucket = child.hash & (this.#buckets.length - 1)
    child.nextInBucket = this.#buckets[bucket]!
    this.#buckets[bucket] = child
  }

  #grow (): void {
    const old = this.#buckets
    this.#buckets = new Array(old.length * 4).fill(null)
    for (let child of old) {
      while (child !== null) {
        const next = child.nextInBucket
        this.#link(child)
        child = next
      }
    }
  }
}
