import { hash } from 'node:crypto'
import type { Report } from './reports.ts'

/** One process, as one node sees it. Streams and reports of a process can go to different nodes. */
export interface Sighting {
  /** See `processKey`. */
  key: string
  /** The caller for whose share the sighting counts. */
  owner: string
  /** Tenant ids from the top level down to the tenant of the process. */
  tenants: number[]
  /** The version of the roster at the last change that other nodes must learn. A new revision is no such change. */
  version: number
  /** The size, in the unit of `CHANGEWELL_CONSUMERS_MAX`. */
  places: number
  startedAt: number
  report?: Report
  reportedAt: number
  /** The time of the goodbye, or of the first of the reports that it has missed. */
  endedAt?: number | undefined
  revoked?: true | undefined
  /** The first revision of the last rejection that has ended, and the revision that ended it. */
  recovery?: [number, number] | undefined
  /** The revisions of the last reports before the newest one. */
  trail?: number[]
  /** Only `cut` shows that the process may have died: the client has closed its last stream. */
  stream?: 'open' | 'closed' | 'cut'
  streamAt: number
  /** See `pickOf`. Absent unless a stream has announced trials. */
  pick?: string
  /** Stands for the first report until it arrives. */
  announced?: Report | undefined
  /** The id of the last trial that the node has sent, and the time since which the process has had one, or none. */
  trial?: string | undefined
  trialAt?: number | undefined
  /** See `Probe`. */
  unreadyAt?: number | undefined
  recoveredAt?: number | undefined
  readyAt?: number | undefined
  relapsedAt?: number | undefined
}

/** The processes that one run of one node has seen. Only that run changes it. */
export interface Roster {
  id: string
  node: string
  /** The start of the run. 0 for the roster that another node keeps for a node of an older release. */
  bornAt: number
  /** The last time at which the roster was known to be up to date. */
  heardAt: number
  /** The node has started with data, but without the rosters of its earlier runs. */
  lacksPast: boolean
  version: number
  /** Counts the signs of life of its author. */
  beat: number
  /** The last time in which the node has refused readers. `until` is absent while it still does. */
  refusal?: Refusal | undefined
}

export interface Refusal {
  since: number
  until?: number | undefined
}

/** The time for a refused process to return. Libraries pause for up to 30 seconds, and can try a dead node first. */
export const refusedReturnMs = 70_000

/** The id is never listed, and counts only for one identity. So a caller cannot speak for another one's consumer. */
export function processKey (tenant: number, identity: string | null, consumerId: string): string {
  return `${tenant} ${consumerId} ${identity ?? ''}`
}

/** Drops the anonymous past of each process that has got an identity, as when authentication is switched on. */
export function withoutAnonymousPast<Item> (items: Item[], reportOf: (item: Item) => Report): Item[] {
  const identified = items.map(reportOf).filter(({ identity }) => identity !== undefined)
  if (identified.length === 0 || identified.length === items.length) return items
  const anonymousKeyOf = ({ streamKey, identity }: Report): string | undefined => streamKey?.slice(0, -identity!.length)
  const pastKeys = new Set(identified.map(anonymousKeyOf))
  return items.filter((item) => !pastKeys.has(reportOf(item).streamKey ?? ''))
}

/** Names a process and its forks in the record of a rollout. Other readers cannot derive the id from it. */
export function pickOf (tenant: number, announcedId: string): string {
  return hash('sha256', `${tenant} ${announcedId}`, 'base64url').slice(0, 11)
}

/** Without an id, a process is known by its names. */
export function processKeyOf ({ streamKey, tenants, identity, name, instance }: Report): string {
  return streamKey ?? JSON.stringify([tenants.at(-1), identity, name, instance])
}

export function programOf ({ tenants, name }: Pick<Report, 'tenants' | 'name'>): string {
  return `${tenants.at(-1)} ${name}`
}

export function isReporting ({ report, endedAt }: Sighting): boolean {
  return report !== undefined && endedAt === undefined
}

/** Returns the refusal of a node, unless the node has since given all processes the time to return. */
export function recentRefusalOf ({ refusal, heardAt }: Roster): Refusal | undefined {
  return heardAt < (refusal?.until ?? Infinity) + refusedReturnMs ? refusal : undefined
}

/** Returns true if a process has stopped reporting while its node refused readers. It probably still runs. */
export function wasRefused (roster: Roster, { report, reportedAt, endedAt, revoked, stream }: Sighting): boolean {
  const refusal = recentRefusalOf(roster)
  if (refusal === undefined || endedAt === undefined || report?.stopped || revoked || stream === 'cut') return false
  const lastChanceAt = endedAt + report!.intervalSeconds * 1000
  return lastChanceAt >= refusal.since && reportedAt <= (refusal.until ?? Infinity)
}

/** Converts the times of a refusal to another clock. */
export function shiftedRefusal ({ since, until }: Refusal, offsetMs: number): Refusal {
  return { since: since + offsetMs, until: until === undefined ? undefined : until + offsetMs }
}

/** Converts the times of a sighting to another clock. */
export function shifted (sighting: Sighting, offsetMs: number): Sighting {
  const { startedAt, reportedAt, streamAt, endedAt, trialAt, unreadyAt, recoveredAt, readyAt, relapsedAt } = sighting
  const shift = (time: number | undefined): number | undefined => time === undefined ? undefined : time + offsetMs
  return Object.assign({}, sighting, {
    startedAt: startedAt + offsetMs,
    reportedAt: reportedAt + offsetMs,
    streamAt: streamAt + offsetMs,
    endedAt: shift(endedAt),
    trialAt: shift(trialAt),
    unreadyAt: shift(unreadyAt),
    recoveredAt: shift(recoveredAt),
    readyAt: shift(readyAt),
    relapsedAt: shift(relapsedAt),
  })
}
