// The calls for leases, locks and elections: see clients/contract/README.md.
import { once } from 'node:events'
import { Client, RawJson, type Leader, type Lock } from '../src/index.ts'

export interface LeaseCall {
  urls: string[]
  tenant: string
  collection: string
  handle: string
  name: string
  ttlSeconds?: number
  description?: string
  text?: string
  wait?: false
  token?: string
}

const held = new Map<string, Pick<Lock, 'isHeld' | 'signal'> & AsyncDisposable>()
/** Ends the wait for a lock, or an observer. */
const cancels = new Map<string, AbortController>()
const observed = new Map<string, unknown[]>()

function clientOf ({ urls, tenant, token }: LeaseCall): Client {
  return new Client({ url: urls, tenant, token })
}

function signalOf ({ handle }: LeaseCall): AbortSignal {
  return cancels.set(handle, new AbortController()).get(handle)!.signal
}

function hold ({ handle }: LeaseCall, lock: Lock | undefined): object | null {
  if (lock === undefined) return null
  held.set(handle, lock)
  return { token: lock.token, key: lock.key, condition: lock.condition }
}

function leaderOf (leader: Leader | undefined): object | null {
  return leader === undefined ? null : { text: leader.text, token: leader.token }
}

export const leaseCalls: Record<string, (call: LeaseCall) => unknown> = {
  async lease (call) {
    const lease = await clientOf(call).lease({ ttlSeconds: call.ttlSeconds, description: call.description })
    held.set(call.handle, lease)
    return lease.id
  },

  leases: async (call) => (await clientOf(call).leases()).map(({ id, ttlSeconds, description = '', keys }) => (
    { id, ttlSeconds, description, keys: keys.map(({ key }) => key) })),

  async lock (call) {
    const { collection, name, ttlSeconds, text, wait } = call
    const value = text === undefined ? undefined : new RawJson(text)
    return hold(call, await clientOf(call).lock(collection, name, { ttlSeconds, value, wait, signal: signalOf(call) }))
  },

  async campaign (call) {
    const election = clientOf(call).election(call.collection, call.name)
    const options = { ttlSeconds: call.ttlSeconds, signal: signalOf(call) }
    return hold(call, await election.campaign(new RawJson(call.text!), options))
  },

  leader: async (call) => leaderOf(await clientOf(call).election(call.collection, call.name).leader()),

  observe (call) {
    const leaders: unknown[] = []
    const signal = signalOf(call)
    observed.set(call.handle, leaders)
    const follow = async (): Promise<void> => {
      const election = clientOf(call).election(call.collection, call.name)
      for await (const leader of election.observe({ signal })) leaders.push(leaderOf(leader))
    }
    follow().catch((error: Error) => { if (!signal.aborted) leaders.push(error.message) })
    return null
  },

  observed: ({ handle }) => observed.get(handle),

  isHeld: ({ handle }) => held.get(handle)!.isHeld,

  async lost ({ handle }) {
    const { signal } = held.get(handle)!
    if (!signal.aborted) await once(signal, 'abort')
    return signal.reason.code
  },

  lossMessage: ({ handle }) => held.get(handle)!.signal.reason.message,

  async release ({ handle }) {
    cancels.get(handle)?.abort()
    await held.get(handle)?.[Symbol.asyncDispose]()
    return null
  },
}
