import { useEffect, useState } from 'preact/hooks'
import type { ConsumerList } from '../../model/consumer.ts'
import type { Verdict } from '../../model/verdict/types.ts'
import { call, get, url } from './call.ts'
import { useLoaded } from './load.ts'

/** The verdict on a write in one tenant and its descendants, and the first consumers. */
export interface Delivery {
  verdict: Verdict
  list: ConsumerList
}

export interface Followed {
  /** One for each tenant. Empty before the first response, and after an error. */
  deliveries: Delivery[]
  error: Error | undefined
}

/** Follows the write between two revisions. */
export function useDeliveries (tenants: string[], previous: number, revision: number): Followed {
  // A consumer can still reject a write that it has applied, so the updates never end. Each one asks all nodes.
  const [seconds, setSeconds] = useState(1)
  useEffect(() => {
    setSeconds(1)
    const timer = setTimeout(() => setSeconds(15), 120_000)
    return () => clearTimeout(timer)
  }, [revision])
  const { value = [], error } = useLoaded((signal) => Promise.all(tenants.map(async (tenant) => {
    const body = JSON.stringify({ tenants: [tenant], since: previous, until: revision })
    const [verdict, list] = await Promise.all([
      call('verdicts', { method: 'POST', body, signal }).then(async (response) => await response.json() as Verdict),
      get<ConsumerList>(url`tenants/${tenant}/consumers?descendants=true&since=${previous}&until=${revision}&limit=8`, signal),
    ])
    return { verdict, list }
  })), [seconds, revision, tenants.join('\n')], tenants.length === 0 ? 0 : seconds)
  return { deliveries: error === undefined && tenants.length > 0 ? value : [], error }
}
