import { createHash } from 'node:crypto'
import { ChangewellError, isRejection } from './error.ts'
import { warn } from './warn.ts'

/** The number of positions that a host can have. A percentage has at most two decimals. */
const positions = 10_000

export interface Ring {
  /** The last segment of the name. */
  name: string
  /** The ring has the hosts below this position that no earlier ring has. */
  end: number
}

/** @throws TypeError with a whole sentence that does not name the option */
export function parseRings (list: string): Ring[] {
  const rings: Ring[] = []
  for (const item of list.split(',')) {
    const [, name, percent] = /^ *([^/= ](?:[^/=]*[^/= ])?) *= *(\d{1,3}(?:\.\d{1,2})?) *$/.exec(item) ?? []
    if (name === undefined) {
      throw new TypeError(`${JSON.stringify(item)} is not a ring with a percentage. Write a list such as canary=5,early=25, without the name of the parent.`)
    }
    const end = Math.round(Number(percent) * positions / 100)
    if (end > positions) throw new TypeError(`The ring ${JSON.stringify(name)} has more than 100 percent.`)
    if (rings.some((ring) => ring.name === name)) throw new TypeError(`The ring ${JSON.stringify(name)} is listed twice.`)
    if (end <= (rings.at(-1)?.end ?? -1)) {
      throw new TypeError(`The ring ${JSON.stringify(name)} needs a higher percentage, because a percentage includes the rings before it.`)
    }
    rings.push({ name, end })
  }
  return rings
}

/** Returns the ring of a host, or null for the parent. All libraries agree: see clients/contract/rings.json. */
export function pickRing (rings: readonly Ring[], host: string): string | null {
  const position = createHash('sha256').update(host).digest().readUInt32BE() % positions
  return rings.find(({ end }) => position < end)?.name ?? null
}

/** Sends `GET /tenants/{name}`. */
export type GetTenant = (name: string) => Promise<{ id: string, ring?: boolean }>

/** The rings of a tenant, and the choice of one host. */
export class RingChoice {
  /** The full name of the ring, or null if the host reads the parent. */
  readonly own: string | null
  /** Says which tenant the host reads. */
  readonly description: string
  /** The full names of the rings that no node has been asked about. */
  #unchecked: string[]

  /** @throws TypeError if the list is invalid */
  constructor (parent: string, list: string, host: string) {
    if (/^\d+$/.test(parent)) throw new TypeError('Rings need the name of their parent tenant, not its id.')
    const rings = parseRings(list)
    const picked = pickRing(rings, host)
    this.own = picked === null ? null : `${parent}/${picked}`
    this.description = picked === null ? `${host} is in no ring, and reads ${parent}` : `${host} is in the ring ${this.own}`
    this.#unchecked = rings.map(({ name }) => `${parent}/${name}`)
  }

  /**
   * Returns the id of the own ring, or null if there is none. The first call warns of each ring that is missing: a
   * mistake in the list must show on all hosts, but it must not stop those that do not need the ring.
   *
   * @param isRequired if true, a missing own ring is an error
   * @throws ChangewellError `RING_NOT_FOUND`; errors of the request
   */
  async find (get: GetTenant, isRequired: boolean): Promise<string | null> {
    const others = this.#unchecked.filter((name) => name !== this.own)
    const [own, ...rest] = await Promise.all([
      this.own === null ? null : lookUp(get, this.own),
      // The caller may have no permission for the other rings.
      ...others.map((name) => lookUp(get, name).catch((error) => {
        if (!isRejection(ChangewellError.from(error))) throw error
        return null
      })),
    ])
    if (own instanceof ChangewellError && isRequired) throw own
    const faults = this.#unchecked.length === 0 ? [] : [own, ...rest]
    for (const fault of faults) if (fault instanceof ChangewellError) warn(fault.message)
    this.#unchecked = []
    return typeof own === 'string' ? own : null
  }
}

/** Returns the id of a ring, or the reason why it is missing. */
async function lookUp (get: GetTenant, name: string): Promise<string | ChangewellError> {
  const tenant = await get(name).catch((error) => {
    if (ChangewellError.from(error).code !== 'TENANT_NOT_FOUND') throw error
    return null
  })
  if (tenant?.ring === true) return tenant.id
  const message = tenant === null
    ? `The ring ${name} does not exist. Correct the list of rings, or run: changewell tenants create ${name} --ring`
    : `The tenant ${name} is not a ring. Correct the list of rings, or delete the tenant and create it with --ring.`
  return new ChangewellError({ code: 'RING_NOT_FOUND', status: 404, message })
}
