import { createContext } from 'preact'
import { useContext } from 'preact/hooks'
import type { Caller } from '../../presentation/responses.ts'
import { patternCovers } from '../../model/tenant-pattern.ts'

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

export type Role = 'write' | 'propose' | 'read'

/** Returns how the caller can change a tenant that it reads. */
export function roleOf (caller: Caller, tenant: string): Role {
  if (canWrite(caller, tenant)) return 'write'
  return canPropose(caller, tenant) ? 'propose' : 'read'
}

/** The role `write` includes `propose`. */
export function canPropose ({ write, propose = [] }: Caller, tenant: string): boolean {
  return [...write, ...propose].some((pattern) => patternCovers(pattern, tenant))
}
