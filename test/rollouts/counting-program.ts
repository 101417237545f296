import type { Test } from 'tap'
import { openReplica } from '../../clients/node/src/index.ts'
import type { RequestCounts } from '../../model/requests.ts'

export interface CountingProgram {
  url: string
  token?: string
  tenant: string
  name: string
  instances: number
  /** Returns the requests that an instance serves in a second, with its present value of `env/MODE`. */
  traffic: (mode: unknown) => Partial<RequestCounts>
}

/** Runs replicas that report request counters, until the test ends. */
export async function startCounting (t: Test, { name, instances, traffic, ...source }: CountingProgram): Promise<void> {
  for (let number = 1; number <= instances; number++) {
    const counts = { total: 0, failed: 0, refused: 0, slow: 0 }
    const consumer = { name, instance: `${name}-${number}`, ready: () => true, requests: () => ({ ...counts }) }
    const replica = await openReplica({ ...source, inherit: true, consumer })
    const timer = setInterval(() => {
      const served = traffic(replica.collection('env').get('MODE'))
      for (const [field, count] of Object.entries(served)) counts[field as keyof RequestCounts] += count
    }, 1000)
    t.teardown(() => { clearInterval(timer); return replica.close() })
  }
}
