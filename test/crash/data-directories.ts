import { cpSync, readdirSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import type { FastifyInstance } from 'fastify'
import type { Test } from 'tap'
import type { Config } from '../../app/config.ts'
import { startNode } from '../support/node.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'
import { verifyStore } from '../support/database/verify.ts'

/** Settings that create, flush and remove log segments every few writes. */
export const small = { logSegmentBytes: 64 * 1024, flushLogBytes: 64 * 1024 }

export interface Started {
  app: FastifyInstance
  dataDir: string
  /** Copies the data directory while nothing writes to it. The copy is like the data directory of a killed node. */
  copy: () => Promise<string>
}

/** Starts a node with a new data directory. */
export async function start (t: Test, overrides: Partial<Config> = {}): Promise<Started> {
  const dataDir = tempDir(t)
  const { app } = await startNode(t, { ...overrides, dataDir })
  const flush = app.database.flush.bind(app.database)
  let flushing = 0
  app.database.flush = async () => {
    flushing++
    try {
      return await flush()
    } finally {
      flushing--
    }
  }
  async function copy (): Promise<string> {
    await waitFor(async () => {
      if (flushing > 0) return false
      if (segments(dataDir).length <= 2) return true
      // The log can grow by several segments during a slow flush. The next flush starts only after another entry.
      await app.raft.propose({ kind: 'forget' })
      return false
    }, 'flushes and log removal to finish')
    return consistentCopyOf(t, dataDir)
  }
  return { app, dataDir, copy }
}

/** Starts a node and verifies that it has all written changes, is consistent, and accepts writes. */
export async function assertRecovers (
  t: Test, dataDir: string, written: string[], what: string
): Promise<FastifyInstance> {
  const { app } = await startNode(t, { dataDir })
  const found = await feedOf(app)
  t.ok(found.length === written.length && found.every((text, at) => text === written[at]),
    `${what}: ${found.length} of ${written.length} changes`)
  await verifyStore(app.database.store)
  const { statusCode } = await app.inject({ method: 'POST', url: '/changes', payload: { data: 'after' } })
  t.equal(statusCode, 201, `${what}: accepts writes`)
  await app.close()
  return app
}

/** Returns the JSON text of all changes in the feed. */
export async function feedOf (app: FastifyInstance): Promise<string[]> {
  const { changes } = (await app.inject('/changes?limit=10000')).json<{ changes: object[] }>()
  return changes.map((change) => JSON.stringify(change))
}

/** Writes until the first log segment is removed. */
export async function writeUntilCut (app: FastifyInstance, dataDir: string): Promise<void> {
  const first = segments(dataDir)[0]
  for (let at = 0; segments(dataDir)[0] === first; at++) {
    if (at === 1000) throw new Error('no log segment was removed')
    await app.inject({ method: 'POST', url: '/changes', payload: { data: 'x'.repeat(10_000) } })
  }
}

/** The log segments, oldest first. */
export function segments (dataDir: string): string[] {
  return readdirSync(join(dataDir, 'log')).filter((name) => name.endsWith('.log')).sort()
}

export function copyOf (t: Test, dataDir: string): string {
  const copy = tempDir(t)
  cpSync(dataDir, copy, { recursive: true })
  return copy
}

/**
 * Copies the data directory of a running node. RocksDB compacts in the background and can delete files during the copy.
 * Repeats the copy until the names and sizes of all files stay the same during the copy.
 */
export async function consistentCopyOf (t: Test, dataDir: string): Promise<string> {
  let copy: string | null = null
  await waitFor(() => {
    try {
      const before = sizesIn(dataDir)
      const made = copyOf(t, dataDir)
      if (sizesIn(dataDir) === before) copy = made
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
    }
    return copy !== null
  }, 'RocksDB to finish its compaction')
  return copy!
}

function sizesIn (dataDir: string): string {
  const names = readdirSync(dataDir, { recursive: true, encoding: 'utf8' }).sort()
  return names.map((name) => `${name} ${statSync(join(dataDir, name)).size}`).join('\n')
}

/** Replaces the database or the log with a copy from another data directory. */
export function replace (dataDir: string, part: 'db' | 'log', from: string): void {
  rmSync(join(dataDir, part), { recursive: true, force: true })
  cpSync(join(from, part), join(dataDir, part), { recursive: true })
}

/** The newest log file of RocksDB, relative to the data directory. */
export function databaseLog (dataDir: string): { path: string, bytes: number } {
  const name = readdirSync(join(dataDir, 'db')).filter((file) => /^[0-9]+\.log$/.test(file)).sort().at(-1)!
  return { path: join('db', name), bytes: statSync(join(dataDir, 'db', name)).size }
}
