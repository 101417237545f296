// Connects the contract suite to this client: see clients/contract/README.md.
import dns from 'node:dns'
import { EventEmitter, once } from 'node:events'
import { readFileSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import {
  ChangewellError, Client, connect, localReplica, openReplica, RawJson, type ConsumerOptions, type Index,
  type LocalReplica, type Replica, type RequestCounts, type Step, type PutOptions, type Transaction, type View,
} from '../src/index.ts'
import { FakeProbe, type Answer } from './fake-probe.ts'
import { leaseCalls, type LeaseCall } from './lease-calls.ts'

interface Call extends LeaseCall {
  id: number
  call: string
  replica: string
  keepPrevious?: boolean
  folder?: string
  inherit?: boolean
  rings?: string
  rejectText?: string
  consumer?: false | ConsumerOptions
  answers?: Answer[]
  requests?: string
  readyTimeoutMs?: number
  token?: string
  tokenFile?: string
  ca?: string
  cert?: string
  key?: string
  onForbidden?: 'keep' | 'clear'
  waitForCurrentMs?: number
  timeoutMs?: number
  member: string
  value: unknown
  fault: 'throw' | 'block' | 'slow' | 'throwOnBad' | 'hangOnBad'
  revision: number
  reason: string
  text: string
  lease?: string
  ifRevision?: number
  message?: string
  idempotencyKey?: string
  body: Transaction
  environment: Record<string, string>
  values?: Record<string, Record<string, string>>
  file?: string
}

interface Opened {
  replica: Replica
  steps: Step[]
  validated: number[]
  indexes: Map<string, Index<unknown, unknown>>
}

const { values: settings } = parseArgs({ options: { proxy: { type: 'string' }, hosts: { type: 'string' } } })

if (settings.hosts !== undefined) {
  const lines = readFileSync(settings.hosts, 'utf8').split('\n').map((line) => line.split(' '))
  Object.assign(dns, {
    lookup (name: string, { all }: dns.LookupOptions, done: (error: Error | null, ...result: unknown[]) => void) {
      const address = lines.find((line) => line.includes(name))?.[0]
      if (address === undefined) process.nextTick(done, new Error(`unknown host name ${name}`))
      else process.nextTick(done, null, all === true ? [{ address, family: 4 }] : address, 4)
    },
  })
}

const opened = new Map<string, Opened>()
const probes = new Map<string, FakeProbe>()
/** The answers of the functions for requests. */
const counters = new Map<string, string>()
const locals = new Map<string, LocalReplica>()
/** Ends `open` when the harness closes a replica that is not open yet. */
const opening = new Map<string, AbortController>()
/** Emits the name of a replica whose listener can continue. */
const resumed = new EventEmitter()

function find (name: string): Opened {
  const found = opened.get(name)
  if (found === undefined) throw new Error(`no open replica ${name}`)
  return found
}

/** Records the steps of an open replica, and returns its status. */
function record (name: string, replica: Replica, validated: number[]): object {
  const steps: Step[] = []
  replica.on('change', (step) => { steps.push(step) })
  opened.set(name, { replica, steps, validated, indexes: new Map() })
  return replica.status
}

function validatorOf ({ rejectText }: Call, validated: number[]): ((view: View) => void) | undefined {
  if (rejectText === undefined) return undefined
  return (view) => {
    validated.push(view.revision)
    for (const [collection, values] of view.collections) {
      const invalid = [...values.keys()].find((key) => values.entry(key)!.text === rejectText)
      if (invalid !== undefined) throw new Error(`${collection}/${invalid} is invalid`)
    }
  }
}

function countsOf (answer: string): RequestCounts | undefined {
  if (answer === 'unknown') return undefined
  if (answer === 'throw') throw new Error('cannot read the counters')
  if (answer === 'hang') return new Promise(() => {}) as never
  const n = Number(answer)
  return { total: 10 * n, failed: n, refused: 2 * n, slow: 3 * n }
}

function consumerOf ({ replica, consumer, answers, readyTimeoutMs, requests }: Call): Call['consumer'] {
  if (requests !== undefined) {
    counters.set(replica, requests)
    consumer = { ...consumer, requests: () => countsOf(counters.get(replica)!) }
  }
  if (answers === undefined) return consumer
  const probe = new FakeProbe(answers)
  probes.set(replica, probe)
  return { ...consumer, ready: () => probe.check(), readyTimeoutMs }
}

async function answer (call: Call): Promise<void> {
  let outcome: object
  try {
    outcome = { result: await calls[call.call]!(call) }
  } catch (error) {
    const { code, name, message } = error as Error & { code?: string }
    const violations = error instanceof ChangewellError ? error.violations : []
    outcome = { error: { code: typeof code === 'string' ? code : name, message, violations } }
  }
  process.stdout.write(`${JSON.stringify({ id: call.id, ...outcome })}\n`)
}

const calls: Record<string, (call: Call) => unknown> = {
  ...leaseCalls,

  async open (call) {
    const { replica: name, urls, tenant, folder, token, tokenFile, ca, cert, key, onForbidden, timeoutMs } = call
    const closing = new AbortController()
    opening.set(name, closing)
    // Node.js 20 has a bug: AbortSignal.any ignores a timeout signal after a garbage collection.
    const timer = setTimeout(() => closing.abort(), timeoutMs ?? 10_000)
    const fileOf = (path: string | undefined) => path === undefined ? undefined : () => readFile(path, 'utf8')
    const validated: number[] = []
    const replica = await openReplica({
      url: urls,
      tenant,
      folder,
      token,
      tokenFile,
      inherit: call.inherit,
      rings: call.rings,
      consumer: consumerOf(call),
      ca: fileOf(ca),
      cert: fileOf(cert),
      key: fileOf(key),
      proxy: settings.proxy,
      onForbidden,
      validate: validatorOf(call, validated),
      waitForCurrentMs: call.waitForCurrentMs,
      signal: closing.signal,
    }).finally(() => clearTimeout(timer))
    return record(name, replica, validated)
  },

  async connect ({ replica: name, tenant, environment, timeoutMs }) {
    return record(name, await connect({ tenant, environment, signal: AbortSignal.timeout(timeoutMs!) }), [])
  },

  async local (call) {
    const { replica: name, values = {}, file, collection } = call
    const validated: number[] = []
    const validate = validatorOf(call, validated)
    const raw = (keys: object): object => toObject(Object.entries(keys).map(([key, text]) => [key, new RawJson(text)]))
    const local = await (file === undefined
      ? localReplica(Object.fromEntries(Object.entries(values).map(([each, keys]) => [each, raw(keys)])), { validate })
      : localReplica(file, { validate, collection }))
    locals.set(name, local)
    return record(name, local.replica, validated)
  },

  async localSet ({ replica, collection, key, text }) {
    await locals.get(replica)!.set(collection, key!, new RawJson(text))
    return null
  },

  async localDelete ({ replica, collection, key }) {
    await locals.get(replica)!.delete(collection, key!)
    return null
  },

  status: ({ replica }) => find(replica).replica.status,

  validated: ({ replica }) => find(replica).validated,

  ring: ({ replica }) => find(replica).replica.ring,

  dump ({ replica }) {
    const { revision, collections } = find(replica).replica.view()
    return {
      revision,
      collections: toObject([...collections].map(([name, view]) => [name, toObject([...view.keys()].map((key) => {
        const { text, revision, timestamp, from, expiresAt, lease } = view.entry(key)!
        return [key, { text, revision, timestamp, from, expiresAt, lease }]
      }))])),
    }
  },

  get ({ replica, collection, key }) {
    const keys = find(replica).replica.collection(collection)
    return keys.has(key!) ? { value: keys.get(key!) } : null
  },

  async fetch ({ urls, tenant, collection, key }) {
    const entry = await new Client({ url: urls, tenant, inherit: true }).get(collection, key!)
    if (entry === undefined) return null
    const { text, revision, from, expiresAt, lease } = entry
    return { text, revision, from, expiresAt, lease }
  },

  confirm ({ replica, revision }) {
    find(replica).replica.confirm(revision)
    return null
  },

  async fail ({ replica, revision, reason }) {
    await find(replica).replica.fail(revision, reason)
    return null
  },

  reject ({ replica, revision, reason }) {
    find(replica).replica.reject(revision, reason)
    return null
  },

  index ({ replica: name, collection, member, value }) {
    const { replica, indexes } = find(name)
    const id = JSON.stringify([collection, member])
    const index = indexes.get(id) ??
      replica.collection<Record<string, unknown> | null>(collection).index((data) => data?.[member])
    indexes.set(id, index)
    return [...index.get(value).keys()]
  },

  steps: ({ replica }) => find(replica).steps.splice(0).map(({ revision, changes }) => ({
    revision,
    changes: changes.map(({ type, collection, key, text, expiresAt, lease, expired }) => (
      { type, collection, key, text, expiresAt, lease, ...expired && { expired } })),
  })),

  listen ({ replica: name, fault }) {
    const { replica } = find(name)
    if (fault === 'throw') replica.on('change', () => { throw new Error('This listener always fails') })
    if (fault === 'block') replica.once('change', () => { Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 5000) })
    if (fault === 'slow') replica.on('change', () => sleep(5000, undefined, { ref: false }))
    const isBad = ({ changes }: Step): boolean => changes.some(({ text }) => text === '"bad"')
    if (fault === 'throwOnBad') replica.on('change', (step) => { if (isBad(step)) throw new Error('cannot apply bad') })
    if (fault === 'hangOnBad') replica.on('change', async (step) => { if (isBad(step)) await once(resumed, name) })
    return null
  },

  resume ({ replica }) {
    resumed.emit(replica)
    return null
  },

  answer: ({ replica, answers }) => probes.get(replica)!.answer(answers!),

  count: ({ replica, requests }) => { counters.set(replica, requests!) },

  probes: ({ replica }) => probes.get(replica)!.calls,

  mutate ({ replica, collection, key }) {
    const keys = find(replica).replica.collection<any>(collection)
    const before = JSON.stringify([...keys])
    const value = keys.get(key!)
    for (const attempt of [
      () => (keys as any).set(key, 'changed'),
      () => (keys as any).delete(key),
      () => (keys as any).clear(),
      () => Map.prototype.delete.call(keys, key),
      () => { value.changed = true },
      () => { for (const name in value) delete value[name] },
      () => { for (const name in value) value[name].changed = true },
      () => { value.push('changed') },
    ]) {
      try {
        attempt()
      } catch {
        // The comparison below decides.
      }
    }
    return JSON.stringify([...keys]) === before ? 'rejected' : 'changed'
  },

  interrupt: () => null,

  async reached ({ replica: name, revision, timeoutMs = 10_000 }) {
    const { replica } = find(name)
    await replica.reached(revision, { signal: AbortSignal.timeout(timeoutMs) })
    return replica.status
  },

  put: ({ replica, collection, key, text, ...call }) => (
    find(replica).replica.put(collection, key!, new RawJson(text), optionsOf(call))),

  patch: ({ replica, collection, key, text, ...call }) => (
    find(replica).replica.patch(collection, key!, new RawJson(text), optionsOf(call))),

  delete: ({ replica, collection, key, ...call }) => (
    find(replica).replica.delete(collection, key!, optionsOf(call))),

  transaction: ({ replica, body }) => find(replica).replica.transaction(body),

  async close ({ replica }) {
    opening.get(replica)?.abort()
    await opened.get(replica)?.replica.close()
    return null
  },

  /** The process must then end by itself, although its replicas are open. */
  exit () {
    process.stdin.destroy()
    return null
  },

  crash () {
    setImmediate(() => { throw new Error('The adapter crashes') })
    return null
  },
}

function optionsOf (call: Partial<Call>): PutOptions {
  const { ifRevision, message, idempotencyKey, timeoutMs, ttlSeconds, keepPrevious, lease } = call
  return {
    timeoutMs,
    ...ifRevision !== undefined && { ifRevision },
    ...message !== undefined && { message },
    ...idempotencyKey !== undefined && { idempotencyKey },
    ...ttlSeconds !== undefined && { ttlSeconds },
    ...keepPrevious !== undefined && { keepPrevious },
    ...lease !== undefined && { lease },
  }
}

/** Keys such as `__proto__` must be normal members. */
function toObject (members: Array<[string, unknown]>): object {
  return Object.fromEntries(members)
}

createInterface({ input: process.stdin }).on('line', (line) => { void answer(JSON.parse(line)) })
process.stdin.on('end', () => process.exit())
