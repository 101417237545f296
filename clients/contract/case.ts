import { isDeepStrictEqual } from 'node:util'
import t, { type Test } from 'tap'
import { startNode, type TestNode } from '../../test/support/node.ts'
import { waitFor } from '../../test/support/wait-for.ts'
import { Adapter } from './adapter.ts'
import { entriesOf } from './entries.ts'
import { languages, writingLanguages, type Language } from './languages.ts'
import type { Replica } from './replica.ts'
import { applyUpgradesToNodes } from './upgrades.ts'

applyUpgradesToNodes()

/** The cases run at the same time, because they mostly wait for timeouts of the clients. */
t.jobs = 8

// A build blocks this process. During a case, it would cause timeouts in the nodes.
for (const { command, missing } of languages) if (missing === false) command({})

/** The cases of a test file share one process for each language. */
const adapters = new Map<Language, Adapter>()

export function adapterOf (language: Language): Adapter {
  if (!adapters.has(language)) adapters.set(language, Adapter.start(t, language))
  return adapters.get(language)!
}

/** Starts a node for all cases of a test file. */
export function startSharedNode (): Promise<TestNode> {
  return startNode(t, { streamHeartbeatSeconds: 1, snapshotsMax: 100 })
}

type Case = (t: Test, adapter: Adapter, language: Language) => Promise<void>

/** Defines a case for the libraries that also write. */
export function testWriters (name: string, run: Case): void {
  testClients(name, run, writingLanguages)
}

/** Defines a case that each client library must pass. */
export function testClients (name: string, run: Case, libraries = languages): void {
  for (const language of libraries) {
    void t.test(`${language.name}: ${name}`, { skip: language.missing }, async (test) => {
      await run(test, adapterOf(language), language)
    })
  }
}

/** Waits until the replica has the same data as the node. */
export async function hasDataOf (t: Test, replica: Replica, url: string, tenant: string): Promise<void> {
  const expected = await entriesOf(url, tenant)
  const isEqual = async (): Promise<boolean> => isDeepStrictEqual(await replica.dump(), expected)
  // After several errors, a client waits up to 30 seconds before it connects again.
  await waitFor(isEqual, 'the data of the node', 60).catch(() => {})
  t.strictSame(await replica.dump(), expected, 'the replica has the data of the node')
}
