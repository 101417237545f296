import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import * as config from '../../app/config.ts'
import * as errors from '../../app/errors.ts'
import * as contract from '../../discovery/contract.ts'
import * as provider from '../../discovery/provider.ts'
import { supportedClusterVersion } from '../../model/cluster-version.ts'
import { startNode } from '../support/node.ts'
import { project } from '../support/project.ts'
import { namesOf, type Names } from './names.ts'

const releases = join(project, 'test/compatibility/releases')

/** The range of a setting, such as `port:0..65535`, can grow. So can the default of a maximum, up to "no limit". */
function covers (current: string, released: string): boolean {
  if (current === released.replace(/Max=\d+$/, 'Max=null')) return true
  const [max, releasedMax] = [current, released].map((name) => /^((?:connections|streams)Max)=(\d+)$/.exec(name))
  if (max && releasedMax) return max[1] === releasedMax[1] && Number(max[2]) >= Number(releasedMax[2])
  // This default is the top of the range of the setting, which grows with each cluster version.
  if (released.startsWith('clusterVersionMax=')) return current === `clusterVersionMax=${supportedClusterVersion}`
  const [now, then] = [current, released].map((name) => /^(\w+):(\d+)\.\.(\d+)$/.exec(name))
  if (!now || !then) return current === released
  return now[1] === then[1] && Number(now[2]) <= Number(then[2]) && Number(now[3]) >= Number(then[3])
}

test('keeps the routes, fields, settings, errors, metrics and exports of releases', async (t) => {
  const current = await namesOf((await startNode(t)).url, { config, errors, provider, contract })
  for (const file of readdirSync(releases)) {
    const released = JSON.parse(readFileSync(join(releases, file), 'utf8')) as Names
    const missing = Object.entries(released).flatMap(([group, names]) => (
      names.filter((name) => !current[group]?.some((each) => covers(each, name))).map((name) => `${group} ${name}`)))
    t.strictSame(missing, [], file)
  }
})
