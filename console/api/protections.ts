import { createContext } from 'preact'
import { useContext } from 'preact/hooks'
import { get, type ApiError } from './call.ts'
import { useLoaded, type Loaded } from './load.ts'
import type { ProtectionList } from '../../presentation/protection.ts'

const updateSeconds = 5

export interface Protections extends Omit<Loaded<unknown>, 'value'> {
  list: ProtectionList
  /** False until the first response, and for a node that is too old for protections */
  isSupported: boolean
}

const none: ProtectionList = { protections: [], freezes: [] }

export const ProtectionsContext = createContext<Protections>({
  list: none, isSupported: false, error: undefined, reload: () => {},
})

/** The protections and freezes that concern the caller. */
export function useProtections (): Protections {
  return useContext(ProtectionsContext)
}

/** Keeps the value of `ProtectionsContext` current. */
export function useFollowedProtections (): Protections {
  const { value, error, reload } = useLoaded((signal) => (
    get<ProtectionList>('protections', signal, { isBackground: true }).catch((reason: ApiError) => {
      if (reason.status === 404 || reason.code === 'CLUSTER_VERSION_TOO_LOW') return undefined
      throw reason
    })), [], updateSeconds)
  return { list: value ?? none, isSupported: value !== undefined, error, reload }
}
