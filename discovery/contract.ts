import assert from 'node:assert/strict'
import { isDiscoveryError, type Candidate, type Claim, type DiscoveryError, type Provider } from './provider.ts'
import { splitAddress } from './address.ts'
import { checkedProvider } from './checked-provider.ts'

/** The test runner, such as tap or `node:test`. */
export interface Harness {
  test: (name: string, body: () => Promise<void>) => unknown
}

/** An isolated environment for one test, supplied by the author of the provider. It contains no nodes at first. */
export interface TestEnvironment {
  /** Opens a provider for the node with this number, starting at 0. All nodes in an environment can find each other. */
  open: (node: number) => Promise<Provider>
  /** Makes all lookups fail, for example by stopping a server. */
  disconnect: () => Promise<void>
  /** Makes lookups work again. */
  reconnect: () => Promise<void>
  /** Removes the environment. Called after all providers are closed. */
  close: () => Promise<void>
}

/** @deprecated Use `TestEnvironment`. */
export interface Place extends Pick<TestEnvironment, 'open' | 'close'> {
  breakDown: TestEnvironment['disconnect']
  mend: TestEnvironment['reconnect']
}

export interface ContractOptions {
  /** Name of the provider, used in the test names. */
  name: string
  /** Required, unless `place` is set. */
  createEnvironment?: () => Promise<TestEnvironment>
  /** @deprecated Use `createEnvironment`. */
  place?: () => Promise<Place>
  /** True if `resolve` finds the address of a published node by its id. */
  knowsIds: boolean
  /** True if the provider supports `watch`, which reports changes. */
  watches: boolean
  /** Maximum time until other nodes see a change, in milliseconds. */
  timeoutMs?: number
  /** @deprecated Use `timeoutMs`. */
  patienceMs?: number
}

const nodes = [0, 1, 2, 3, 4]

/**
 * Defines tests for the behavior that a node expects from its provider. Run these tests in an environment as close to
 * production as possible.
 */
export function discoveryContract ({ test }: Harness, options: ContractOptions): void {
  const { name, knowsIds, watches, timeoutMs = options.patienceMs ?? 10_000 } = options

  check('lets exactly one node create the cluster, even after a restart', async (open) => {
    const providers = await Promise.all(nodes.map(open))
    const claim = (node: number): Promise<Claim> => providers[node]!.claim(proposalOf(node), signal())
    const first = await Promise.all(nodes.map(claim))
    assert.equal(first.filter(({ forms }) => forms).length, 1, 'one node creates the cluster')
    const creator = first.findIndex(({ forms }) => forms)
    for (const each of first) {
      if (each.forms) continue
      assert.ok(each.reason.length > 0, 'claim() returns a reason if the node does not create the cluster')
      const { clusterId } = proposalOf(creator)
      assert.ok([null, clusterId].includes(each.clusterId), 'claim() returns the id of the new cluster, or null, to the other nodes')
    }
    assert.deepEqual((await Promise.all(nodes.map(claim))).map(({ forms }) => forms), first.map(({ forms }) => forms))
    // If the node that creates the cluster restarts, `claim` must return the same result again.
    await providers[creator]!.close()
    assert.equal((await (await open(creator)).claim(proposalOf(creator), signal())).forms, true)
  })

  check('returns a published node as a candidate', async (open) => {
    const [one, other] = [await open(0), await open(1)]
    await one.claim(proposalOf(0), signal())
    await one.publish(selfOf(0, addressOf(0)), signal())
    const find = async (): Promise<Candidate | undefined> => (
      (await other.candidates(signal())).find(({ peerAddress }) => peerAddress === addressOf(0)))
    await eventually(async () => await find() !== undefined)
    const { source, id } = (await find())!
    assert.ok(source.length > 0, 'the candidate has a source')
    if (knowsIds) assert.equal(id, proposalOf(0).nodeId)
  })

  check('resolves a node id to its current address', async (open) => {
    const [one, other] = [await open(0), await open(1)]
    assert.equal(await other.resolve(proposalOf(3).nodeId, signal()), null)
    await other.publish(selfOf(1, addressOf(1)), signal())
    let changes = 0
    const stop = other.watch(() => { changes++ })
    for (const address of [addressOf(0), addressOf(2)]) {
      const before = changes
      await one.publish(selfOf(0, address), signal())
      if (!knowsIds) assert.equal(await other.resolve(proposalOf(0).nodeId, signal()), null)
      else await eventually(async () => await other.resolve(proposalOf(0).nodeId, signal()) === address)
      if (watches) await eventually(async () => changes > before)
    }
    assert.notEqual(await other.isGone?.(proposalOf(0).nodeId, signal()), true, 'isGone() returns false for a published node')
    stop()
    stop()
  })

  check('reports failed lookups as errors, not as empty results', async (open, environment) => {
    const [one, other] = [await open(0), await open(1)]
    await one.claim(proposalOf(0), signal())
    await one.publish(selfOf(0, addressOf(0)), signal())
    await environment.disconnect()
    const opened = await open(2).catch((error: unknown) => error)
    for (const provider of [other, opened]) {
      if (!isProvider(provider)) {
        assert.ok(isDiscoveryError(provider), 'open() fails with a DiscoveryError')
        continue
      }
      // During an outage, the provider may return cached peers, but not an empty list.
      const candidates = await resultOf(provider.candidates(signal()))
      assert.ok(isDiscoveryError(candidates) || candidates.length > 0, 'candidates() returns peers or fails with a DiscoveryError')
      const claim = await resultOf(provider.claim(proposalOf(4), signal()))
      assert.ok(isDiscoveryError(claim) || !claim.forms, 'claim() does not allow a second cluster')
      const isGone = await resultOf(provider.isGone?.(proposalOf(3).nodeId, signal()) ?? Promise.resolve(false))
      assert.ok(isDiscoveryError(isGone) || !isGone, 'isGone() does not report a node as gone')
      await resultOf(provider.publish(selfOf(1, addressOf(1)), signal()))
    }
    await environment.reconnect()
    await eventually(async () => (await other.candidates(signal())).length > 0)
    assert.equal((await other.claim(proposalOf(1), signal())).forms, false, 'claim() does not allow a second cluster after the outage')
  })

  check('returns valid results from all methods', async (open) => {
    const [one, other] = [checkedProvider(await open(0)), checkedProvider(await open(1))]
    await one.claim(proposalOf(0), signal())
    await other.claim(proposalOf(1), signal())
    await one.publish(selfOf(0, addressOf(0)), signal())
    await eventually(async () => (await other.candidates(signal())).length > 0)
    for (const node of [0, 3]) await other.resolve(proposalOf(node).nodeId, signal())
    await other.isGone?.(proposalOf(0).nodeId, signal())
    other.watch(() => {})()
  })

  check('advertises addresses that other nodes can use', async (open) => {
    const provider = checkedProvider(await open(0))
    const listening = { peer: { host: '0.0.0.0', port: 9001 }, api: { host: '0.0.0.0', port: 9000 }, members: [] }
    const { peerAddress, apiAddress, reason } = await provider.advertise(listening, signal())
    for (const address of [peerAddress, apiAddress]) assert.notEqual(splitAddress(address).host, '0.0.0.0')
    assert.ok(reason.length > 0)
  })

  check('rejects aborted calls and can be closed twice', async (open) => {
    const provider = await open(0)
    const aborted = AbortSignal.abort(new Error('aborted'))
    await assert.rejects(provider.candidates(aborted))
    await assert.rejects(provider.resolve(proposalOf(0).nodeId, aborted))
    await assert.rejects(provider.publish(selfOf(0, addressOf(0)), aborted))
    await assert.rejects(provider.claim(proposalOf(0), aborted))
    if (provider.isGone !== undefined) await assert.rejects(provider.isGone(proposalOf(0).nodeId, aborted))
    await provider.close()
    await provider.close()
  })

  /** Runs a test in a new environment. */
  function check (title: string, body: (open: TestEnvironment['open'], environment: TestEnvironment) => Promise<void>): void {
    test(`discovery provider ${name}: ${title}`, async () => {
      const environment = await environmentOf(options)
      const opened: Provider[] = []
      try {
        await body(async (node) => {
          const provider = await environment.open(node)
          opened.push(provider)
          return provider
        }, environment)
      } finally {
        for (const provider of opened) await provider.close()
        await environment.close()
      }
    })
  }

  async function eventually (condition: () => Promise<boolean>): Promise<void> {
    const deadline = performance.now() + timeoutMs
    while (!await condition()) {
      assert.ok(performance.now() < deadline, `timeout after ${timeoutMs} ms`)
      await new Promise((resolve) => { setTimeout(resolve, 10) })
    }
  }
}

async function environmentOf (options: ContractOptions): Promise<TestEnvironment> {
  if (options.createEnvironment !== undefined) return options.createEnvironment()
  if (options.place === undefined) throw new TypeError('discoveryContract requires the option createEnvironment')
  const place = await options.place()
  return {
    open: (node) => place.open(node),
    disconnect: () => place.breakDown(),
    reconnect: () => place.mend(),
    close: () => place.close(),
  }
}

/** Returns the proposal of a node. The ids of different nodes differ in one digit. */
function proposalOf (node: number): { clusterId: string, nodeId: string } {
  return { clusterId: `c0ffee000000000${node}`, nodeId: `000000000000000${node}` }
}

/** Returns an address that is reserved for documentation (RFC 5737). */
function addressOf (node: number): string {
  return `192.0.2.${node + 1}:9001`
}

function selfOf (node: number, peerAddress: string) {
  const { clusterId } = proposalOf(0)
  return { nodeId: proposalOf(node).nodeId, clusterId, peerAddress, apiAddress: peerAddress.replace(/1$/, '0') }
}

function signal (): AbortSignal {
  return AbortSignal.timeout(60_000)
}

function isProvider (opened: unknown): opened is Provider {
  return !(opened instanceof Error)
}

/**
 * Returns the result of a call during an outage, or its DiscoveryError. The test fails if the provider reports the
 * outage as an invalid setting, because the node would then stop.
 */
async function resultOf<Result> (call: Promise<Result>): Promise<Result | DiscoveryError> {
  try {
    return await call
  } catch (error) {
    if (!isDiscoveryError(error)) throw error
    assert.notEqual(error.code, 'DISCOVERY_SETTINGS', error.message)
    return error
  }
}
