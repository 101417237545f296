import t, { type Test } from 'tap'
import type { RunningCommand } from '../app/command.ts'
import { waitFor } from '../support/wait-for.ts'
import { production, Site } from './setup.ts'

interface Baking { site: Site, command: RunningCommand, revision: number }

/** Resolves when the only consumer has confirmed a write with --bake. */
async function startBaking (t: Test, options: string[]): Promise<Baking> {
  const site = await Site.start(t)
  const report = async (): Promise<unknown> => await site.node.post(`${production}/consumers`, {
    name: 'web', revision: await site.node.revision(), intervalSeconds: 600,
  })
  await report()
  const command = site.start(['put', 'acme/production/config', 'k', '1', ...options])
  await waitFor(() => command.output.stderr !== '', 'the progress')
  await report()
  await waitFor(() => command.output.stderr.includes('Watching'), 'the confirmation')
  return { site, command, revision: await site.node.revision() }
}

t.test('says that the write remains if a signal ends --bake', async (t) => {
  const { site, command, revision } = await startBaking(t, ['--wait', '60s', '--bake', '1h', '--revert-on-failure'])
  command.child.kill('SIGTERM')
  t.equal((await command.ended).stderr.split('changewell: ')[1],
    `stopped by SIGTERM, so the result for revision ${revision} is unknown. A signal does not trigger --revert-on-failure.\n` +
    `The write remains. To undo it, run: changewell undo ${revision}\n`)
  t.strictSame([command.child.signalCode, await site.node.revision()], ['SIGTERM', revision])
})

t.test('reports the loss of its node during --bake, and prints no earlier summary', async (t) => {
  const { site, command, revision } = await startBaking(t, ['--wait', '3s', '--bake', '1s'])
  await site.node.app.close()
  const { code, stderr } = await command.ended
  t.equal(code, 1)
  t.equal(stderr.match(/Cannot watch the instances, retrying: /g)?.length, 1)
  t.match(stderr, `changewell: cannot confirm revision ${revision}: `)
  t.notMatch(stderr, 'with it')
})
