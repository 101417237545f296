import { test } from 'tap'
import { loadConfig } from '../../app/config-loader.ts'
import { readPeerList } from '../../discovery/join-list.ts'
import type { NameResolver } from '../../discovery/names.ts'
import { openProvider } from '../../plugins/discovery/open-provider.ts'
import { PeerList } from '../../plugins/raft/membership/peer-list.ts'
import type { Identity } from '../../plugins/raft/transport/identity.ts'
import { matches } from '../support/matches.ts'

interface Setup {
  /** The list of each running new node, by its host. */
  lists: Record<string, string>
  /** The hosts with a cluster. */
  members?: string[]
  /** The hosts of the names that are not a host themselves. */
  aliases?: Record<string, string[]>
  /** Connections that fail, such as `a>b`. */
  cut?: string[]
}

/** Lets all nodes ask at the same time, and hides their decisions from each other. Returns the result of each. */
async function decide ({ lists, members = [], aliases = {}, cut = [] }: Setup): Promise<string[]> {
  const names = { services: async () => [], addresses: async (name: string) => aliases[name] ?? [name] }
  const nodes = new Map<string, PeerList>()
  for (const [instance, list] of Object.entries(lists)) {
    const identify = async (address: string): Promise<Identity> => {
      const id = address.split(':')[0]!
      const isRunning = nodes.has(id) || members.includes(id)
      if (!isRunning || cut.includes(`${instance}>${id}`)) throw new Error('no response')
      const founder = nodes.get(id)?.founder
      return { id, instance: id, clusterId: members.includes(id) ? 'old' : null, ...founder && { founder } }
    }
    const entries = readPeerList(list)
    nodes.set(instance, new PeerList({ entries, instance, identify, names: names as unknown as NameResolver }))
  }
  const round = () => Promise.all([...nodes.values()].map((node) => node.claim(new AbortController().signal)
    .then(({ forms }) => forms ? 'forms' : 'joins', ({ message }: Error) => message)))
  await round()
  return await round()
}

const all = (list: string) => ({ a: list, b: list, c: list })

test('lets only the first node form the cluster, under any name', async (t) => {
  const setups: Record<string, Setup> = {
    addresses: { lists: all('a,b,c') },
    'a name with a dead address': { lists: all('first,b,c'), aliases: { first: ['x', 'a'] } },
    'no route to itself': { lists: all('a,b,c'), cut: ['a>a', 'b>b', 'c>c'] },
    'its own spelling': { lists: { ...all('a,b,c'), a: 'self,b,c' }, aliases: { self: ['a'] } },
  }
  for (const [name, setup] of Object.entries(setups)) {
    t.strictSame((await decide(setup)).map((result) => result === 'forms'), [true, false, false], name)
  }
})

test('joins if one node has a cluster, even if others are down or empty', async (t) => {
  t.strictSame(await decide({ lists: { a: 'a,b,c,d', b: 'a,b,c,d' }, members: ['d'] }), ['joins', 'joins'])
})

test('forms no cluster in doubt, and says why', async (t) => {
  const cases: [Setup, RegExp][] = [
    [{ lists: { a: 'a,b,c', b: 'a,b,c' } }, /c is unreachable/],
    [{ lists: { b: 'a,b,c', c: 'a,b,c' } }, /a is unreachable/],
    [{ lists: all('a,b,c'), cut: ['c>a'] }, /^c must accept this node/],
    [{ lists: { a: 'a,b,c', b: 'b,a,c', c: 'a,b,c' } }, /in the same order/],
    [{ lists: { a: 'a,b', b: 'a,b,c' }, members: ['c'] }, /^b must accept this node/],
    [{ lists: { a: 'a,other' }, aliases: { other: ['a'] } }, /a and other are the same node/],
    [{ lists: all('a,rest'), aliases: { rest: ['b', 'c'] } }, /rest leads to several nodes/],
  ]
  for (const [setup, reason] of cases) {
    const results = await decide(setup)
    t.notOk(results.includes('forms'))
    matches(t, results[0], reason)
  }
})

test('rejects a list that is invalid or would be ignored', async (t) => {
  const logger = { debug () {}, info () {}, warn () {}, error () {} }
  const peers = '127.0.0.1:1,127.0.0.1:2'
  for (const [settings, message] of [
    [{ peers: '127.0.0.1:1' }, /CHANGEWELL_PEERS contains only one address/],
    [{ peers: `${peers}x` }, /CHANGEWELL_PEERS contains the invalid address/],
    [{ peers, join: peers }, /both set/],
    [{ peers, discovery: './provider.mjs' }, /finds the nodes itself/],
  ] as const) {
    await t.rejects(openProvider({ ...loadConfig({}), ...settings }, logger), { code: 'DISCOVERY_SETTINGS', message })
  }
})
