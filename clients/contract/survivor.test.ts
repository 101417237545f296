import { existsSync, readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { tempDir } from '../../test/support/temp-dir.ts'
import { waitFor } from '../../test/support/wait-for.ts'
import { Adapter } from './adapter.ts'
import { startSharedNode, testClients } from './case.ts'
import type { Replica } from './replica.ts'
import { Tenant } from './tenant.ts'

const node = await startSharedNode()

/** Opens two replicas with one folder, and closes the one that has created the newest file. */
async function survivorOf (t: Test, adapter: Adapter): Promise<{ tenant: Tenant, survivor: Replica, path: string }> {
  const tenant = await Tenant.create(node)
  const options = { urls: [node.url], tenant: tenant.name, folder: tempDir(t) }
  const survivor = await adapter.open(t, options)
  const findFile = (): string | undefined => readdirSync(options.folder).find((name) => /^replica-[^.]*$/.test(name))
  await waitFor(() => findFile() !== undefined, 'the file')
  const other = await adapter.open(t, options)
  const revision = await tenant.put('mode', 'wrong')
  await Promise.all([survivor.reached(revision), other.reached(revision)])
  await other.close()
  return { tenant, survivor, path: join(options.folder, findFile()!) }
}

function isCorrected (path: string): boolean {
  return existsSync(path) && readFileSync(path).includes('"corrected"')
}

testClients('the survivor of a shared folder saves its state at close()', async (t, adapter) => {
  const { tenant, survivor, path } = await survivorOf(t, adapter)
  await survivor.reached(await tenant.put('mode', 'corrected'))
  await survivor.close()
  t.ok(isCorrected(path))
})

testClients('the survivor of a shared folder saves its state if it ends without close()', async (t, _adapter, language) => {
  const program = Adapter.start(t, language)
  const { tenant, survivor, path } = await survivorOf(t, program)
  await survivor.reached(await tenant.put('mode', 'corrected'))
  void program.call('exit').catch(() => {})
  await program.ended
  t.ok(isCorrected(path))
})

testClients('the survivor of a shared folder replaces an older copy while it runs', async (t, adapter) => {
  const { tenant, path } = await survivorOf(t, adapter)
  const older = readFileSync(path)
  await tenant.put('mode', 'corrected')
  await t.resolves(waitFor(() => isCorrected(path), 'the change in the file', 30))
  // A process that was behind ends, and its file has another random id. No change follows.
  older[8]! ^= 1
  writeFileSync(`${path}.older`, older)
  renameSync(`${path}.older`, path)
  await t.resolves(waitFor(() => isCorrected(path), 'the newer copy', 30))
})
