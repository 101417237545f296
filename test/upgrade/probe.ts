import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import type { Consumer } from '../../model/consumer.ts'
import { run, start } from '../app/command.ts'
import { createCollection } from '../support/cluster/clients.ts'
import { Cluster } from '../support/cluster/cluster.ts'
import { containing, matches } from '../support/matches.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'
import { send } from './features-in-use.ts'

/** Runs `run --ready-exec` against a node that refuses the fields `readiness` and `endedBy`. */
export async function checkProbe (t: Test, old: string): Promise<void> {
  const node = await new Cluster(t, {}, old).add()
  await createCollection(node)
  const settings = { CHANGEWELL_URL: node.url, HOME: tempDir(t) }
  const consumers = async () => (await send(node, 'GET', '/tenants/t/consumers')).body.consumers as Consumer[]
  const put = (value: string, wait: string) => run(t, ['put', 't/c', 'A', '--text', value, '--wait', wait], settings)
  const letPass = (value: string): void => writeFileSync(join(settings.HOME, value), '')

  await node.set('A', 'old')
  letPass('old')
  const probe = ['--ready-exec', 'test -e "$HOME/$A"']
  const command = start(t, ['run', 't/c', ...probe, '--', 'sh', '-c', 'echo $A; exec sleep 600'], settings)
  await waitFor(async () => (await consumers())[0]?.state === 'current', 'the confirmation', 120)

  matches(t, await put('slow', '3s'), { code: 1 }, 'the write waits for the probe')
  await command.waitForOutput(/slow/)
  matches(t, await consumers(), [{ state: 'late' }])
  letPass('slow')
  matches(t, await put('slow', '2m'), { code: 0, stderr: containing('1 of 1 consumer has applied') })

  command.child.kill('SIGTERM')
  await waitFor(async () => (await consumers()).length === 0, 'the goodbye')
}
