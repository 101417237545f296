import { isIP } from 'node:net'
import { splitAddress } from './address.ts'
import { candidatesOf, mergeLookups, readJoinList } from './join-list.ts'
import { commonResolver } from './names.ts'
import { DiscoveryError, type Candidate, type Provider } from './provider.ts'
import { ownAddresses } from './raw.ts'

/** A provider that only lists addresses, in the format of CHANGEWELL_JOIN. */
interface AddressList extends Partial<Pick<Provider, 'name' | 'watch' | 'close'>> {
  candidates: (signal: AbortSignal) => Promise<Array<string | Pick<Candidate, 'peerAddress'>>>
}

/** A provider with one of these members must have all of them. */
const fullMembers = ['decidesAlone', 'claim', 'resolve', 'publish', 'advertise', 'isGone', 'readyIds']

/**
 * Adds the missing members to a provider that only lists addresses, and returns any other value unchanged. Its node
 * never creates a cluster, because an empty list does not prove that there is none.
 */
export function completeProvider (module: string, opened: Provider): Provider {
  if (typeof opened?.candidates !== 'function' || fullMembers.some((member) => member in opened)) return opened
  const list: AddressList = opened
  const { name = module } = list
  const source = `the list of ${name}`

  async function candidates (signal: AbortSignal): Promise<Candidate[]> {
    const items = await list.candidates(signal)
    const texts = Array.isArray(items) ? items.map((item) => typeof item === 'string' ? item : item?.peerAddress) : null
    if (!texts?.every((text) => typeof text === 'string')) {
      throw new DiscoveryError('DISCOVERY_UNAVAILABLE', `expected a list of host:port from candidates() of ${name}`)
    }
    const lookups = mergeLookups(await Promise.all(texts.map(async (text) => {
      try {
        const entries = readJoinList(text.trim(), source)
        return mergeLookups(await Promise.all(entries.map((entry) => candidatesOf(entry, commonResolver, signal))))
      } catch {
        return { candidates: [], errors: [`${JSON.stringify(text)} is not host:port`] }
      }
    })))
    if (lookups.candidates.length > 0) return lookups.candidates
    const reason = lookups.errors.join('; ') || 'there is no address; to create a cluster, start once without CHANGEWELL_DISCOVERY'
    throw new DiscoveryError('DISCOVERY_UNAVAILABLE', `${reason} (${source})`)
  }

  return {
    name,
    decidesAlone: true,
    claim: async () => ({ forms: false, clusterId: null, reason: `this node joins the cluster in ${source}` }),
    candidates,
    resolve: async () => null,
    watch: (changed) => list.watch?.(changed) ?? (() => {}),
    async publish () {},
    async advertise (listening, signal) {
      // A member must restart while the list fails. A node that joins reports the failure later.
      const found = listening.members.length > 0 ? [] : await candidates(signal).catch(() => [])
      const addresses = [...listening.members, ...found.map(({ peerAddress }) => peerAddress)]
      const hosts = addresses.map((address) => splitAddress(address).host)
      return await ownAddresses(listening, hosts.filter((host) => isIP(host) !== 0), source)
    },
    close: async () => await list.close?.(),
  }
}
