import * as expirer from '../../../plugins/expiry/expirer.ts'
import * as core from '../../../plugins/raft/core/index.ts'
import * as driver from '../../../plugins/raft/runtime/driver.ts'
import * as expiryClock from '../../../plugins/raft/runtime/expiry-clock.ts'
import * as keeper from '../../../plugins/features/delivery/proposals/keeper.ts'
import * as alarms from '../../../plugins/features/delivery/rollouts/alarms.ts'
import * as rolloutDriver from '../../../plugins/features/delivery/rollouts/driver.ts'
import * as delivery from '../../../plugins/features/delivery/trials/delivery.ts'
import * as effects from '../../../plugins/features/delivery/trials/effects.ts'
import * as reached from '../../../plugins/features/delivery/trials/reached.ts'
import * as database from '../../../storage/database/database.ts'
import * as receipts from '../../../storage/read/receipts.ts'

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
  TrialDelivery: typeof delivery.TrialDelivery
  Effects: typeof effects.Effects
  viewOf: typeof reached.viewOf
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
  TrialDelivery: delivery.TrialDelivery,
  Effects: effects.Effects,
  viewOf: reached.viewOf,
}
