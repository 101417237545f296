import { until } from './commands.ts'
import type { Installation } from './installation.ts'

export interface Member {
  id: string
  name: string
  state: string
}

/** Returns the members, sorted by name. */
export async function membersOf (installation: Installation): Promise<Member[]> {
  const { members } = await installation.request<{ members: Member[] }>('GET', '/cluster/members')
  return members.map(({ id, name, state }) => ({ id, name, state })).sort((a, b) => a.name.localeCompare(b.name))
}

/** Returns the pattern for a list of members that has one voter for each pod. */
export function voters (count: number): Array<Partial<Member>> {
  return Array.from({ length: count }, (_, index) => ({ name: `changewell-${index}`, state: 'voter' }))
}

/** Returns the name of the leader's pod. */
export async function leaderOf (installation: Installation): Promise<string> {
  const members = await membersOf(installation)
  const { leader } = await installation.request('GET', '/cluster')
  return members.find(({ id }) => id === leader)!.name
}

/** Deletes pods and their volumes, and waits for the new pods. */
export async function replaceVolumes (installation: Installation, ...pods: string[]): Promise<void> {
  await installation.kubectl('delete', 'persistentvolumeclaim', ...pods.map((pod) => `data-${pod}`), '--wait=false')
  await installation.kubectl('delete', 'pod', ...pods)
  await installation.ready()
}

/** Waits until the Service sends requests to exactly these pods. */
export function untilServedBy (installation: Installation, pods: string[]): Promise<void> {
  return until(async () => {
    const { items } = await installation.get('endpointslices', '--selector=kubernetes.io/service-name=changewell')
    const endpoints: any[] = items.flatMap((slice: any) => slice.endpoints ?? [])
    const names = endpoints.filter(({ conditions }) => conditions.ready).map(({ targetRef }) => targetRef.name)
    return names.sort().join() === pods.toSorted().join()
  }, `the Service to use ${pods.join(', ')}`, 120)
}
