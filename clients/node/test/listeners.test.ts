import { execFile } from 'node:child_process'
import { EventEmitter, once } from 'node:events'
import { join } from 'node:path'
import { buildSync } from 'esbuild'
import t, { type Test } from 'tap'
import { bundleOptions } from '../../../test/support/build.ts'
import { startNode } from '../../../test/support/node.ts'
import { tempDir } from '../../../test/support/temp-dir.ts'
import { waitFor } from '../../../test/support/wait-for.ts'
import { project } from '../../../test/support/project.ts'
import { FaultProxy } from '../../contract/fault-proxy.ts'
import { collectReports } from '../../contract/reports.ts'
import { Tenant } from '../../contract/tenant.ts'
import { openReplica } from '../src/index.ts'

const node = await startNode(t)

async function open (t: Test) {
  const tenant = await Tenant.create(node)
  const { proxy, reports } = await collectReports(t, node.url, 0.1)
  const replica = await openReplica({ url: proxy.url, tenant: tenant.name })
  t.teardown(() => replica.close())
  return { tenant, replica, reports }
}

await t.test('rejects a step whose async listener fails, until `confirm`', async (t) => {
  const { tenant, replica, reports } = await open(t)
  replica.on('change', async () => {
    await Promise.resolve()
    throw new Error('too late')
  })
  const revision = await tenant.put('key', 1)
  await waitFor(() => reports.at(-1)?.rejected !== undefined, 'the rejection')
  t.strictSame(reports.at(-1).rejected, { revision, reason: 'A listener failed: too late' })
  replica.confirm(revision)
  await waitFor(() => reports.at(-1).revision >= revision, 'the confirmation')
})

await t.test('ignores a failure that follows the success of the undo', async (t) => {
  const { tenant, replica, reports } = await open(t)
  const events = new EventEmitter()
  replica.once('change', () => once(events, 'never'))
  await replica.reached(await tenant.put('key', 'bad'))
  const undo = await tenant.put('key', 'good')
  await replica.reached(undo)
  await new Promise(setImmediate)
  events.emit('error', new Error('timeout'))
  await waitFor(() => reports.at(-1)?.revision >= undo, 'the confirmation')
  t.strictSame(reports.filter(({ rejected }) => rejected !== undefined), [])
})

await t.test('waits for the body of a loop, but not for an iterator that nothing reads', async (t) => {
  const { tenant, replica, reports } = await open(t)
  void replica.changes().next()
  const written = tenant.put('key', 1)
  for await (const { revision } of replica.changes()) {
    const { length } = reports
    await waitFor(() => reports.length >= length + 2, 'two reports')
    t.ok(reports.at(-1).revision < revision)
    if (revision >= await written) break
  }
  await waitFor(async () => reports.at(-1).revision >= await written, 'the confirmation')
})

await t.test('removes its listener for the end of the process when it closes', async (t) => {
  const count = process.listenerCount('beforeExit')
  const { replica, reports } = await open(t)
  await waitFor(() => reports.length > 0, 'a report')
  t.equal(process.listenerCount('beforeExit'), count + 1)
  await replica.close()
  t.equal(process.listenerCount('beforeExit'), count)
})

const outdir = tempDir(t)
buildSync({ ...bundleOptions, absWorkingDir: project, entryPoints: ['clients/node/src/index.ts'], outdir, outExtension: { '.js': '.mjs' } })

await t.test('continues on its WebSocket if the process finds work after its goodbye', async (t) => {
  const tenant = await Tenant.create(node)
  const proxy = await FaultProxy.open(t, node.url, 'pass')
  const child = execFile(process.execPath, ['--input-type=module', '--eval', `
    import { openReplica } from ${JSON.stringify(join(outdir, 'index.mjs'))}
    await openReplica({ url: '${proxy.url}', tenant: '${tenant.name}' })
    process.stdin.once('data', () => process.stdin.unref())
    process.once('beforeExit', () => process.stdin.ref())`])
  t.teardown(() => { child.kill() })
  const lastReport = (): any => proxy.links[0]?.reports.at(-1)
  await waitFor(() => lastReport() !== undefined, 'a report')
  child.stdin!.write('end')
  await waitFor(() => lastReport().stopped === true, 'the goodbye')
  const revision = await tenant.put('key', 1)
  await waitFor(() => lastReport().revision >= revision && lastReport().stopped !== true, 'the confirmation')
  child.stdin!.end()
  t.equal((await once(child, 'close'))[0], 0)
  await waitFor(() => lastReport().stopped === true, 'the second goodbye')
  t.equal(proxy.catchUps, 1)
})

await t.test('says goodbye at the natural end only with the exit code 0', async (t) => {
  const { name } = await Tenant.create(node)
  for (const code of [0, 1]) {
    const { proxy, reports } = await collectReports(t, node.url)
    const child = execFile(process.execPath, ['--input-type=module', '--eval', `
      import { openReplica } from ${JSON.stringify(join(outdir, 'index.mjs'))}
      await openReplica({ url: '${proxy.url}', tenant: '${name}' })
      process.exitCode = ${code}
      process.stdin.resume()`])
    t.teardown(() => { child.kill() })
    await waitFor(() => reports.length > 0, 'a report')
    child.stdin!.end()
    t.strictSame([(await once(child, 'close'))[0], reports.at(-1).stopped], [code, code === 0 || undefined])
  }
})
