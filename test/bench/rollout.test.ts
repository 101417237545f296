import { join } from 'node:path'
import t from 'tap'
import { allHosts, impactTable, rolloutDemo } from '../../bench/demo/rollout/index.ts'
import { program } from '../support/build.ts'
import { matches } from '../support/matches.ts'
import { startNodeProcess } from '../support/node-process.ts'
import { project } from '../support/project.ts'
import { tempDir } from '../support/temp-dir.ts'

t.test('keeps a crashing value in the first ring, and delivers a good one to all', async (t) => {
  const { url } = await startNodeProcess(t, {})
  const options = { program: program(), service: join(project, 'bench/demo/rollout/service.js'), url, folder: tempDir(t) }
  const impacts = await rolloutDemo(options, (what, text) => t.comment(what, text))
  t.comment(impactTable(impacts))
  matches(t, impacts, {
    staged: { reached: ['web-26', 'web-29'], failed: 0 },
    direct: { reached: allHosts, crashed: allHosts.length },
    good: { reached: allHosts, crashed: 0, failed: 0 },
  })
  t.ok([1, 2].includes(impacts.staged.crashed), 'the abort can save the second canary')
  for (const [name, { exposed }] of Object.entries(impacts)) t.ok(exposed > 0, `requests have reached the ${name} value`)
})
