import { hash } from 'node:crypto'
import { mkdir, readFile, rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { replaceFile } from '../../../lib/disk/draft.ts'
import { printWarning } from '../../terminal/print-warning.ts'
import { fingerprintOf, type Variables } from './variables.ts'

/** The variables of a program, and the revision that they come from. Sealed values are not opened. */
export interface Values {
  revision: number
  variables: Variables
}

export interface Failure {
  revision: number
  reason: string
}

interface Entry extends Values {
  /** How long the program has run with these values, over all its starts. */
  ranMs: number
}

interface Content {
  /** The newest comes first. */
  entries: Entry[]
  /** The values that the next start must not use. */
  blamed?: Failure & { fingerprint: string } | undefined
}

const entriesMax = 10

/**
 * Remembers the values with which a program has run, also on disk: the copy of the replica has only the newest values.
 * Forgets values when the program has run with later ones for the trial time. The cause of a crash is unknown, and an
 * unrelated one must not bring back an old password. The values of a rollout's trial must never get here.
 */
export class Fallback {
  readonly #path: string | undefined
  readonly #trialMs: number
  readonly #content: Content
  /** Set while the program runs with the first entry. */
  #running: { since: number, isNew: boolean, timer: NodeJS.Timeout } | undefined
  #saved = Promise.resolve()

  private constructor (path: string | undefined, content: Content, trialSeconds: number) {
    this.#path = path
    this.#content = content
    this.#trialMs = trialSeconds * 1000
  }

  /**
   * @param folder undefined keeps nothing on disk
   * @param identity distinguishes the programs that use the same folder
   */
  static async open (folder: string | undefined, identity: unknown[], trialSeconds: number): Promise<Fallback> {
    const path = folder && join(folder, `run-${hash('sha256', JSON.stringify(identity)).slice(0, 16)}.json`)
    const content = path === undefined ? undefined : await readFile(path, 'utf8').then(parse).catch(() => undefined)
    return new Fallback(path, content ?? { entries: [] }, trialSeconds)
  }

  /** The last values with which the program has run well. */
  get lastGood (): Values | undefined {
    return this.#content.entries[0]
  }

  /** True if the next start returns to earlier values. */
  get hasBlame (): boolean {
    return this.#content.blamed !== undefined
  }

  /** Returns the failure for which these variables are blamed. */
  blameOf (variables: Variables): Failure | undefined {
    const { blamed } = this.#content
    return blamed?.fingerprint === fingerprintOf(variables) ? blamed : undefined
  }

  /** Gives the blamed values another chance. */
  async pardon (): Promise<void> {
    if (this.#content.blamed === undefined) return
    this.#content.blamed = undefined
    await this.#save()
  }

  /** Notes that the program runs with these values. */
  async started (values: Values): Promise<void> {
    const { entries } = this.#content
    const fingerprint = fingerprintOf(values.variables)
    const index = entries.findIndex(({ variables }) => fingerprintOf(variables) === fingerprint)
    // After a return to earlier values, a failure must not bring back the values in between.
    const [known] = entries.splice(0, index + 1).slice(-1)
    const ranMs = known?.ranMs ?? 0
    entries.unshift({ revision: values.revision, variables: values.variables, ranMs })
    const timer = setTimeout(() => this.#save(), Math.max(0, this.#trialMs - ranMs) + 100).unref()
    this.#running = { since: performance.now(), isNew: known === undefined, timer }
    await this.#save()
  }

  /** Like `started`, but the values can also be the running ones, from a later revision or sealed again. */
  async confirmed ({ revision, variables }: Values): Promise<void> {
    if (this.#running === undefined) return await this.started({ revision, variables })
    const [running] = this.#content.entries
    if (running!.revision === revision) return
    Object.assign(running!, { revision, variables })
    await this.#save()
  }

  /** Notes that a rollout has committed the running values. A crash must not bring back earlier ones. */
  async proved (values: Values): Promise<void> {
    this.#stopClock()
    this.#content.entries = [{ revision: values.revision, variables: values.variables, ranMs: this.#trialMs }]
    await this.started(values)
  }

  /** Notes that the program no longer runs with the first entry. A blame stays. */
  async left (): Promise<void> {
    this.#stopClock()
    await this.#save()
  }

  /** Notes that the program has ended without a failure. */
  async stopped (): Promise<void> {
    this.#stopClock()
    this.#content.blamed = undefined
    await this.#save()
  }

  /** Notes a failure. If the program has earlier values to return to, the next start uses them. */
  async failed ({ revision, variables }: Values, reason: string): Promise<void> {
    const isNew = this.#running?.isNew === true
    this.#stopClock()
    const content = this.#content
    const [last, earlier] = content.entries
    const fingerprint = fingerprintOf(variables)
    const isLast = last !== undefined && fingerprintOf(last.variables) === fingerprint
    if (isLast && earlier !== undefined) {
      content.entries.shift()
      content.blamed ??= { revision, reason, fingerprint }
    } else {
      // Even the oldest values fail, so the cause is probably elsewhere.
      content.blamed = undefined
      if (isLast && isNew && last.ranMs < this.#trialMs) content.entries.shift()
    }
    await this.#save()
  }

  /** Forgets all values. */
  async clear (): Promise<void> {
    this.#stopClock()
    this.#content.entries = []
    await this.#save()
  }

  #stopClock (): void {
    this.#countTime()
    clearTimeout(this.#running?.timer)
    this.#running = undefined
  }

  /** Adds the time since the last call to the running values, and forgets the values that are too old. */
  #countTime (): void {
    const { entries } = this.#content
    if (this.#running !== undefined) {
      const now = performance.now()
      entries[0]!.ranMs += now - this.#running.since
      this.#running.since = now
    }
    let laterMs = 0
    let kept = 0
    while (kept < Math.min(entries.length, entriesMax) && laterMs < this.#trialMs) laterMs += entries[kept++]!.ranMs
    entries.length = kept
  }

  #save (): Promise<void> {
    this.#countTime()
    return (this.#saved = this.#saved.then(() => this.#write()))
  }

  async #write (): Promise<void> {
    if (this.#path === undefined) return
    try {
      if (this.#content.entries.length === 0) return await rm(this.#path, { force: true })
      const json = JSON.stringify(this.#content, (_, value) => value instanceof Map ? [...value] : value)
      await mkdir(dirname(this.#path), { recursive: true })
      await replaceFile(this.#path, Readable.from([Buffer.from(json)]), text, 'private')
    } catch (error) {
      printWarning(`cannot store the last good values: ${(error as Error).message}`)
    }
  }
}

function parse (json: string): Content {
  const stored = JSON.parse(json)
  // Release 0.2.0 stores only one list of variables.
  if (Array.isArray(stored)) return { entries: [{ revision: 0, variables: new Map(stored), ranMs: 0 }] }
  const { entries, blamed } = stored as Content
  return { entries: entries.map((entry) => ({ ...entry, variables: new Map(entry.variables) })), blamed }
}
