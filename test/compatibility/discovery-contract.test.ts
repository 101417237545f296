import { mkdtempSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { test, type Test } from 'tap'
import { discoveryContract, type ContractOptions, type Place } from '../../discovery/contract.ts'
import type { OpenProvider, Provider } from '../../discovery/provider.ts'
import { documentedProvider } from '../discovery/documented.ts'
import { tempDir } from '../support/temp-dir.ts'

const logger = { debug () {}, info () {}, warn () {}, error () {} }

/** An environment as a provider for commit 856cbe0 describes it. Its methods need `this`. */
class SharedFolder implements Place {
  readonly #folder: string
  readonly #open: OpenProvider

  constructor (folder: string, open: OpenProvider) {
    this.#folder = folder
    this.#open = open
  }

  open (): Promise<Provider> { return this.#open({ settings: { folder: this.#folder }, logger }) }
  async breakDown (): Promise<void> { renameSync(this.#folder, `${this.#folder}-away`) }
  async mend (): Promise<void> { renameSync(`${this.#folder}-away`, this.#folder) }
  async close (): Promise<void> {}
}

/** Runs the contract with the documented provider. Returns the messages of the tests that fail. */
async function failuresOf (t: Test, options: Pick<ContractOptions, 'watches' | 'patienceMs'>): Promise<string[]> {
  const directory = tempDir(t)
  writeFileSync(join(directory, 'provider.mjs'), documentedProvider())
  const { default: open } = await import(pathToFileURL(join(directory, 'provider.mjs')).href) as { default: OpenProvider }
  const bodies: Array<() => Promise<void>> = []
  discoveryContract({ test: (_, body) => bodies.push(body) }, {
    name: 'a folder', knowsIds: true, place: async () => new SharedFolder(mkdtempSync(join(directory, 'nodes-')), open), ...options,
  })
  t.ok(bodies.length > 0)
  const failures: string[] = []
  for (const body of bodies) await body().catch((error: Error) => failures.push(error.message))
  return failures
}

test('runs the contract with an environment from the option `place`', async (t) => {
  t.strictSame(await failuresOf(t, { watches: false }), [])
})

test('uses patienceMs as the timeout', async (t) => {
  // The provider reports no changes, so the contract waits until the timeout.
  t.strictSame(await failuresOf(t, { watches: true, patienceMs: 30 }), ['timeout after 30 ms'])
})
