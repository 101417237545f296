import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { build } from 'esbuild'
import * as expirer from '../../../plugins/expiry/expirer.ts'
import * as core from '../../../plugins/raft/core/index.ts'
import * as driver from '../../../plugins/raft/runtime/driver.ts'
import * as expiryClock from '../../../plugins/raft/runtime/expiry-clock.ts'
import * as keeper from '../../../plugins/proposals/keeper.ts'
import * as alarms from '../../../plugins/proposals/rollouts/alarms.ts'
import * as rolloutDriver from '../../../plugins/proposals/rollouts/driver.ts'
import * as database from '../../../storage/database/database.ts'
import * as receipts from '../../../storage/read/receipts.ts'
import { bundleOptions } from '../../support/build.ts'

/** The code under test: the project's own code or a copy with a planted mistake. */
export interface CodeUnderTest {
  Core: typeof core.Core
  Driver: typeof driver.Driver
  Database: typeof database.Database
  readReceipt: typeof receipts.readReceipt
  Expirer: typeof expirer.Expirer
  ExpiryClock: typeof expiryClock.ExpiryClock
  ProposalKeeper: typeof keeper.ProposalKeeper
  RolloutAlarms: typeof alarms.RolloutAlarms
  RolloutDriver: typeof rolloutDriver.RolloutDriver
}

export const currentCode: CodeUnderTest = {
  Core: core.Core,
  Driver: driver.Driver,
  Database: database.Database,
  readReceipt: receipts.readReceipt,
  Expirer: expirer.Expirer,
  ExpiryClock: expiryClock.ExpiryClock,
  ProposalKeeper: keeper.ProposalKeeper,
  RolloutAlarms: alarms.RolloutAlarms,
  RolloutDriver: rolloutDriver.RolloutDriver,
}

/**
 * Compiles the code under test in a copy of the project. Call it once, before any process loads the code: a second
 * compilation overwrites the files while they are read.
 */
export async function compileCode (folder: string): Promise<void> {
  await build({
    absWorkingDir: folder,
    entryPoints: [
      'plugins/raft/core/index.ts', 'plugins/raft/runtime/driver.ts', 'storage/database/database.ts', 'storage/read/receipts.ts',
      'plugins/expiry/expirer.ts', 'plugins/raft/runtime/expiry-clock.ts',
      'plugins/proposals/keeper.ts', 'plugins/proposals/rollouts/alarms.ts', 'plugins/proposals/rollouts/driver.ts',
    ],
    outdir: 'compiled',
    ...bundleOptions,
    splitting: true,
    packages: 'external',
    logLevel: 'silent',
  })
}

/** Loads the result of `compileCode`. */
export async function loadCode (folder: string): Promise<CodeUnderTest> {
  const load = (path: string): Promise<unknown> => import(pathToFileURL(join(folder, 'compiled', path)).href)
  const { Core } = await load('plugins/raft/core/index.js') as typeof core
  const { Driver } = await load('plugins/raft/runtime/driver.js') as typeof driver
  const { Database } = await load('storage/database/database.js') as typeof database
  const { readReceipt } = await load('storage/read/receipts.js') as typeof receipts
  const { Expirer } = await load('plugins/expiry/expirer.js') as typeof expirer
  const { ExpiryClock } = await load('plugins/raft/runtime/expiry-clock.js') as typeof expiryClock
  const { ProposalKeeper } = await load('plugins/proposals/keeper.js') as typeof keeper
  const { RolloutAlarms } = await load('plugins/proposals/rollouts/alarms.js') as typeof alarms
  const { RolloutDriver } = await load('plugins/proposals/rollouts/driver.js') as typeof rolloutDriver
  return { Core, Driver, Database, readReceipt, Expirer, ExpiryClock, ProposalKeeper, RolloutAlarms, RolloutDriver }
}
