import type { Host } from '../evidence/host.ts'
import { Site } from '../evidence/site.ts'
import { quiet, Traffic, type TrafficStyle } from './traffic.ts'

/** Returns a site whose program `web` has been serving requests in production for a while. */
export async function siteWith (size: number, style: Partial<TrafficStyle> = {}, seconds = 120) {
  const site = await Site.open({ stages: [{ ring: '5%', seconds }] })
  const web = site.program('web', size)
  const traffic = new Traffic(web, { ...quiet, rate: 3, usual: { failed: 0.002 }, ...style })
  await site.pass(100)
  return { site, web, traffic }
}

export const failsWithChange = ({ hasChange }: Host) => ({ failed: hasChange ? 0.3 : 0 })
export const figuresOf = ({ rollouts }: Site) => rollouts.record.rollout!.requests
export const countAlarms = ({ story }: Site) => story.split('tries the change again').length - 1
