import { mkdirSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { controller } from '../../bench/suites/controller.ts'
import { withoutKubeApiserver } from '../kubernetes/kube-apiserver.ts'
import { program } from '../support/build.ts'
import { without } from '../support/requirements.ts'
import { tempDir } from '../support/temp-dir.ts'

await t.test('measures a controller that writes nothing while it is idle', { skip: withoutKubeApiserver || without('helm') }, async (t) => {
  const dist = tempDir(t)
  mkdirSync(join(dist, 'app'))
  for (const name of ['app/main.js', 'changewell.mjs']) symlinkSync(program(), join(dist, name))
  let page = ''
  await controller({ dist, quick: true, records: 0, print: (text) => { page += text } })
  const writes = [...page.matchAll(/^\| (\w+).* \| (\d+) \|$/gm)].map(([, phase, count]) => [phase, Number(count) > 0])
  t.strictSame(writes, [['start', true], ['idle', false], ['deliver', true], ['idle', false]])
  t.notMatch(page, /NaN/)
})
