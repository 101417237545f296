import { createContext } from 'preact'
import { useContext } from 'preact/hooks'
import { patternCovers } from '../model/tenant-pattern.ts'

/** The signed-in user and its rights: the response of `GET /whoami`. */
export interface Caller {
  identity: string | null
  /** Names of tenants. A right includes the child tenants, and `*` stands for any one segment. */
  read: string[]
  write: string[]
  admin: boolean
  metrics: boolean
}

const nobody: Caller = { identity: null, read: [], write: [], admin: false, metrics: false }

export const CallerContext = createContext(nobody)

export function useCaller (): Caller {
  return useContext(CallerContext)
}

export function canRead ({ read }: Caller, tenant: string): boolean {
  return read.some((pattern) => patternCovers(pattern, tenant))
}

export function canWrite ({ write }: Caller, tenant: string): boolean {
  return write.some((pattern) => patternCovers(pattern, tenant))
}
