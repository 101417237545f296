/* Adds the plugin of the manual to a running cluster, with the documented values of the chart. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { blocksOf, codeOf } from '../../docs/code.ts'
import { matches } from '../../support/matches.ts'
import { helm } from '../support/commands.ts'
import { chart, Installation } from '../support/installation.ts'

const page = 'docs/start/plugins.md'

test('loads a plugin from a ConfigMap', async (t) => {
  const store = await Installation.install('plugins')
  const [plugin, values] = [join(store.folder, 'owner.mjs'), join(store.folder, 'values.yaml')]
  writeFileSync(plugin, (await blocksOf(page, 'js'))[0]!)
  writeFileSync(values, await codeOf(page, 'yaml'))
  await store.changewell('collections', 'create', 'shop/env', '--parents')
  await store.kubectl('create', 'configmap', 'plugins', `--from-file=${plugin}`)
  await helm('upgrade', 'changewell', chart, '--namespace=plugins', '--reuse-values', `--values=${values}`)
  await store.ready()
  await t.rejects(store.changewell('put', 'shop/env', 'tmp_limit', '5'), /Keys must not start with tmp_/)
  matches(t, JSON.parse(await store.changewell('status', '--json')), {
    faults: [], risks: [], nodes: Array(3).fill({ plugins: [{ name: 'owner' }] }),
  })
})
