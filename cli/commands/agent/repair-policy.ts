/**
 * - `repair`: write the files again, and run the scripts
 * - `restore`: write them without the scripts, because the program answers each reload with a change
 * - `accept`: leave them, because the program saves them with their values
 * - `give up`: another program fights for the files
 */
export type Response = 'repair' | 'restore' | 'accept' | 'give up'

/** This many repairs, each within `fightMs` of the previous one, are a fight with another program. */
const repairsMax = 10
const fightMs = 300_000

/** This many changes in a row, each within `reactionMs` after `--exec`, are caused by it. */
const reactionsMin = 3
const reactionMs = 10_000

/**
 * Takes a change that returns for the work of a program. Times are in milliseconds.
 *
 * The file system does not say who has changed a file, and scripts and services do so on purpose. A successful repair
 * causes no rejection, because an edit on one machine would otherwise undo a correct write.
 */
export class RepairPolicy {
  #repairs = { count: 0, at: -Infinity, keptAllWords: false }
  #reactions = 0
  /** The end of the last `--exec`. Null if a change has followed it. */
  #execAt: number | null = null
  #programSavesFiles = false

  /** A write starts the counts again. Findings about the program stay. */
  noteWrite (): void {
    this.#repairs.count = 0
    if (this.#reactions < reactionsMin) this.#reactions = 0
  }

  noteExec (now: number): void {
    if (this.#execAt !== null) this.#reactions = 0
    this.#execAt = now
  }

  noteRepair (now: number, keptAllWords: boolean): void {
    this.#repairs = { count: this.#repairs.count + 1, at: now, keptAllWords }
  }

  /** @param keepsAllWords true if the changed files still have all their words */
  respond (now: number, keepsAllWords: boolean): Response {
    const isReaction = this.#execAt !== null && now - this.#execAt < reactionMs
    if (this.#execAt !== null) this.#reactions = isReaction ? this.#reactions + 1 : 0
    this.#execAt = null
    const isRecent = now - this.#repairs.at <= fightMs
    if (!isRecent) this.#repairs.count = 0
    this.#programSavesFiles ||= keepsAllWords && isRecent && this.#repairs.keptAllWords
    if (keepsAllWords && this.#programSavesFiles) return 'accept'
    if (this.#repairs.count >= repairsMax) return 'give up'
    return isReaction && this.#reactions >= reactionsMin ? 'restore' : 'repair'
  }
}
