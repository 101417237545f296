import { join } from 'node:path'
import t from 'tap'
import { impactTable, rolloutDemo } from '../../bench/demo/rollout/index.ts'
import { program } from '../support/build.ts'
import { matches } from '../support/matches.ts'
import { startNodeProcess } from '../support/node-process.ts'
import { project } from '../support/project.ts'
import { tempDir } from '../support/temp-dir.ts'

t.test('keeps a crashing default on the canaries, and delivers a good one to all', async (t) => {
  const { url } = await startNodeProcess(t, {})
  const options = { program: program(), service: join(project, 'bench/demo/rollout/service.js'), url, folder: tempDir(t) }
  const impacts = await rolloutDemo(options, (what, text) => t.comment(what, text))
  t.comment(impactTable(impacts))
  const all = { checkout: 3, search: 3, accounts: 2, mail: 2 }
  matches(t, impacts, {
    staged: { failed: 0, stored: 'UTC' },
    direct: { reached: all, crashed: 10, stored: 'Europe/Berln' },
    good: { reached: all, crashed: 0, failed: 0, stored: 'Europe/Berlin' },
  })
  // The first crash can come before the other services have their canaries.
  t.equal(Math.max(...Object.values(impacts.staged.reached)), 1, 'the typo reaches at most one instance of a service')
  t.not(impacts.staged.crashed, 0)
  for (const [name, { exposed }] of Object.entries(impacts)) t.ok(exposed > 0, `requests have reached the ${name} value`)
})
