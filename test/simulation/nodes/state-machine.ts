import { decodeCommand } from '../../../model/command.ts'
import type { Outcome } from '../../../model/types.ts'
import { entryTypes, type Configuration, type Entry } from '../../../plugins/raft/core/index.ts'
import type { ApplyRequest } from '../../../plugins/raft/runtime/driver.ts'
import type { CommittedEntry, Database } from '../../../storage/database/database.ts'
import type { Change } from '../../../storage/rows/change.ts'
import { metaKeys } from '../../../storage/rows/keys.ts'
import { MemoryRows, MemoryStore } from '../../support/store/memory-store.ts'
import type { Random } from '../../support/random.ts'

/** The contents of a snapshot: the state machine at one log index. */
export interface SnapshotContents {
  readonly index: number
  readonly term: number
  readonly configuration: Configuration
  /** Must not be modified. */
  readonly rows: MemoryRows
}

type Open = (store: MemoryStore) => Promise<Database>

/** The real database on an in-memory store, with the Raft configurations of the applied entries. */
export class StateMachine {
  database: Database
  /** Committed changes that have not been checked yet. */
  changes: Change[] = []
  /** Entries up to this index survive a power loss. */
  flushedIndex: number
  rows: MemoryRows
  readonly #open: Open
  /** Configurations and the index of their entries, oldest first. A power loss can restore an older configuration. */
  #configurations: { index: number, configuration: Configuration }[]

  private constructor (
    open: Open, database: Database, rows: MemoryRows, configurations: StateMachine['configurations']
  ) {
    this.#open = open
    this.database = database
    this.rows = rows
    this.#configurations = configurations
    this.flushedIndex = database.applied.index
    this.#listen()
  }

  static async fromSnapshot ({ rows, configuration, index }: SnapshotContents, open: Open): Promise<StateMachine> {
    const own = rows.copy()
    return new StateMachine(open, await open(new MemoryStore(own)), own, [{ index, configuration }])
  }

  get applied (): { index: number, term: number } {
    return this.database.applied
  }

  get configurations (): { index: number, configuration: Configuration }[] {
    return this.#configurations
  }

  get configuration (): Configuration {
    return this.#configurations.at(-1)!.configuration
  }

  get checksum (): number {
    return this.rows.checksum
  }

  /** The rows of two nodes are equal only if neither node has pending values. */
  get hasPendingValues (): boolean {
    return this.rows.families.get('meta')!.held.has(metaKeys.pendingSince.toString())
  }

  /** Completes synchronously, because the store is in memory and few values are pending. */
  storeValues (): void {
    void this.database.storeValues()
  }

  async apply ({ entries, configuration }: ApplyRequest): Promise<Array<Outcome | null>> {
    const outcomes = await this.database.apply(entries.map(appliedOf))
    if (configuration !== null) this.#configurations.push({ index: entries.at(-1)!.index, configuration })
    if (this.applied.index % 8 === 0) this.storeValues()
    return outcomes
  }

  async flush (): Promise<void> {
    this.flushedIndex = (await this.database.flush()).index
    this.#forgetConfigurations()
  }

  contents (): SnapshotContents {
    this.storeValues()
    return { ...this.applied, configuration: this.configuration, rows: this.rows.copy() }
  }

  async install ({ rows, configuration, index }: SnapshotContents): Promise<void> {
    this.rows = rows.copy()
    this.#configurations = [{ index, configuration }]
    await this.open()
    this.flushedIndex = index
  }

  /** Loses a random number of unflushed writes and returns this number. The caller must then call `open`. */
  crash (random: Random): number {
    const lost = random.chance(0.4) ? 0 : random.between(0, this.rows.unflushed)
    this.rows.lose(lost)
    return lost
  }

  async open (): Promise<void> {
    this.database = await this.#open(new MemoryStore(this.rows))
    const { index } = this.applied
    this.#configurations = this.#configurations.filter((it) => it.index <= index)
    this.changes = []
    this.#listen()
  }

  #listen (): void {
    this.database.onChanges((changes) => { this.changes.push(...changes) })
  }

  #forgetConfigurations (): void {
    const needed = this.#configurations.findLastIndex(({ index }) => index <= this.flushedIndex)
    this.#configurations.splice(0, needed)
  }
}

function appliedOf ({ index, term, type, data }: Entry): CommittedEntry {
  const isCommand = type === entryTypes.command && data.length > 0
  return { index, term, command: isCommand ? decodeCommand(data) : null }
}
