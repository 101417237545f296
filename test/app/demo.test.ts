/* test/console/demo.test.ts follows the instructions of the demo. */
import { once } from 'node:events'
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { createServer, type AddressInfo } from 'node:net'
import { join } from 'node:path'
import { test } from 'tap'
import { program } from '../support/build.ts'
import { matches } from '../support/matches.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'
import { startDemo, type Demo } from './demo.ts'

/** Waits for a process of the demo with such a command line, and returns its id. */
async function processOf (demo: Demo, pattern: RegExp): Promise<number> {
  let id: number | undefined
  await waitFor(() => (id = [...demo.processes()].find(([, line]) => pattern.test(line))?.[0]) !== undefined, 'a process', 60)
  return id!
}

test('ignores the settings and the profile of the user, and cleans up after SIGTERM', async (t) => {
  let connections = 0
  const cluster = createServer((socket) => { connections++; socket.destroy() }).listen(0, '127.0.0.1')
  t.teardown(() => cluster.close())
  await once(cluster, 'listening')
  const address = `127.0.0.1:${(cluster.address() as AddressInfo).port}`
  const own = tempDir(t)
  mkdirSync(join(own, 'changewell'))
  writeFileSync(join(own, 'changewell/default.json'), 'a damaged profile stops each command that reads it')
  const demo = startDemo(t, {
    XDG_CONFIG_HOME: own,
    XDG_CACHE_HOME: join(own, 'cache'),
    CHANGEWELL_URL: `http://${address}`,
    CHANGEWELL_JOIN: address,
    CHANGEWELL_TOKEN_FILE: join(own, 'missing'),
    CHANGEWELL_DATA_DIR: join(own, 'data'),
  })
  await demo.waitForOutput(/Ctrl-C/)
  demo.child.kill('SIGTERM')
  matches(t, await demo.ended, { code: 0, stderr: '' })
  await demo.checkNothingIsLeft()
  t.strictSame([connections, readdirSync(own)], [0, ['changewell']])
})

const interruptions = [
  ['SIGINT', 'its node', / serve $/], ['SIGINT', 'the instances', /--instance/], ['SIGKILL', 'the services', /^\S+ service\.js \d+ $/],
] as const

for (const [signal, what, pattern] of interruptions) {
  test(`leaves nothing after ${signal} while it starts ${what}`, async (t) => {
    const demo = startDemo(t)
    await processOf(demo, pattern)
    demo.child.kill(signal)
    await demo.checkNothingIsLeft()
    t.equal(demo.output.stderr, '')
  })
}

test('leaves nothing after SIGKILL while an instance has a temporary folder', async (t) => {
  const programs = tempDir(t)
  writeFileSync(join(programs, 'mkfifo'), '#!/bin/sh\nexec sleep 600\n', { mode: 0o755 })
  const demo = startDemo(t, { PATH: `${programs}:${process.env.PATH}` })
  await processOf(demo, /^sleep 600 $/)
  demo.child.kill('SIGKILL')
  await demo.checkNothingIsLeft()
})

test('leaves nothing when its terminal is closed', async (t) => {
  const demo = startDemo(t, {}, ['script', '--quiet', '--command', `exec ${process.execPath} ${program()} demo`, '/dev/null'])
  await demo.waitForOutput(/Ctrl-C/)
  demo.child.kill('SIGKILL')
  await demo.checkNothingIsLeft()
})

test('fails and cleans up if its node ends', async (t) => {
  const demo = startDemo(t)
  process.kill(await processOf(demo, / serve $/), 'SIGKILL')
  matches(t, await demo.ended, { code: 1, stderr: /^changewell: the node has ended, so the demo stops/ })
  await demo.checkNothingIsLeft()
})
