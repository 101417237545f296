import type { Site } from './site.ts'
import type { SlotOptions } from './slot.ts'
import type { Team } from './team.ts'

/** One situation in which a change is rolled out. */
export interface Kind {
  /** Completes the name of the test. */
  name: string
  /** The options of all instances of `web`. */
  web?: SlotOptions
  /** The sizes of `web` at which the situation exists. Default: all. */
  sizes?: number[]
  /** The change is a default for `web`, and for two healthy services with three instances and with one. */
  isShared?: boolean
  /** The stage has the health check, which fails if a picked instance has the value `bad`. */
  isChecked?: boolean
  /** Replaces the start of the instances of `web`. */
  prepare?: (team: Team) => Promise<unknown>
}

export interface GoodKind extends Kind {
  /** Runs once the stage bakes. */
  disturb?: (team: Team, rollout: number) => Promise<unknown>
  /** The same for a fault of the cluster. Such a kind has its own cluster, which all sizes share. */
  disturbSite?: (site: Site) => Promise<unknown>
  /** The sizes at which the rollout may need its second attempt. */
  retriesAt?: number[]
}

export interface BadKind extends Kind {
  isDeletion?: boolean
  /** Returns how many places of `web` may get the value. Default: the 5 % of the stage. */
  exposedMax?: (size: number) => number
}
