import { stderr, stdout } from 'node:process'
import { setTimeout as sleep } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { explainPathFailure } from '../../failures/path-failure.ts'
import { exitWith, stopSignals } from '../../processes/process-group.ts'
import { printWarning } from '../../terminal/print-warning.ts'
import { runScript } from '../../processes/run-script.ts'
import type { KeyValue } from '../../sealing/opener.ts'
import { stampOf, type Destination, type Files } from './destination.ts'
import type { State, Subscription } from './subscription.ts'

export interface Scripts {
  check?: string
  exec?: string
  /** Time limit for each script, in seconds. */
  timeout: number
}

interface Options extends Scripts {
  /** The destination as the user has named it. */
  path: string
  once?: true
  /** True if the files can contain opened values. A script can print them, so reports leave its output out. */
  hidesOutput: boolean
  render: (values: KeyValue[]) => Promise<Files>
}

/** Why a state is not in use. */
interface Failure {
  /** `changed`: the files have changed during the check. `fight`: they change again after each repair. */
  step: 'render' | 'write' | 'check' | 'exec' | 'changed' | 'fight'
  reason: string
}

/** Delays before a failed step is tried again. Only a write of the files repeats the last one without end. */
const retrySeconds = [1, 2, 4, 8, 16, 32, 64]

/** The files are compared at this interval. Many files get more, so that it takes a hundredth of the time. */
const inspectMs = 1000
const inspectMsMax = 30_000

/** This many repairs, each within `fightMs` of the previous one, are a fight with another program. */
const repairsMax = 10
const fightMs = 300_000

/** A report has room for this much output of a script. */
const outputLengthMax = 800

/** Applies the newest state after each write, and repairs the files in between. */
export class Synchronizer {
  readonly #subscription: Subscription
  readonly #destination: Destination
  readonly #options: Options
  /** The files that have passed the check last, or that were there at the start. */
  #good: Files | null = null
  /** The metadata of the files when they were last equal to `#good`. */
  #intactStamp: string | null = null
  #inspectMs = inspectMs
  /** Why the files of the newest state are not in place. */
  #refusal: Failure | null = null
  /** Why the program may not use the last good files. */
  #fault: Failure | null = null
  #repairs = { count: 0, at: 0 }
  /** At the start, the program may have missed the files that are already there. */
  #needsCheck = true
  #needsExec = true
  /** True if the check also fails with the last good files, so that a refused state may be correct. */
  #isCheckBroken = false
  #isInScript = false
  /** The running change of the files. */
  #writing: Promise<unknown> = Promise.resolve()

  constructor (subscription: Subscription, destination: Destination, options: Options) {
    this.#subscription = subscription
    this.#destination = destination
    this.#options = options
  }

  async run (): Promise<void> {
    await this.#destination.undo()
    // `runScript` handles a signal during a script.
    for (const signal of stopSignals) {
      process.on(signal, () => { if (!this.#isInScript) void this.#stop().then(() => exitWith(signal)) })
    }
    if (this.#options.once) return await this.#runOnce(this.#subscription.read())
    this.#good = await this.#destination.read().catch(() => null)
    for (let state = this.#subscription.read(); ; state = await this.#subscription.next()) await this.#maintain(state)
  }

  async #runOnce (state: State): Promise<void> {
    await this.#apply(state)
    const failure = this.#refusal ?? this.#fault
    if (failure !== null) this.#subscription.reject(state.revision, failure.reason)
    else if (await this.#inspect() !== null) printWarning(`${this.#options.path} has changed during --exec`)
    process.exitCode = failure === null ? 0 : 1
  }

  /** Applies a state, and then retries and repairs until the next write. */
  async #maintain (state: State): Promise<void> {
    const outdated = new AbortController()
    void this.#subscription.changed.then(() => outdated.abort())
    this.#repairs.count = 0
    await this.#apply(state)
    for (let attempt = 0, reported = '', isFirst = true; ; isFirst = false) {
      await this.#verify()
      const reason = (this.#refusal ?? this.#fault)?.reason ?? ''
      if (reason === '') this.#subscription.confirm(state.revision)
      else if (reason !== reported) this.#subscription.reject(state.revision, reason)
      reported = reason
      if (isFirst && this.#refusal?.step === 'check' && this.#good !== null && !outdated.signal.aborted) {
        this.#isCheckBroken = await this.#runScript('check') !== null
      }
      if (reason === '') attempt = 0
      const event = await this.#wait(this.#retrySecondsOf(attempt), outdated.signal)
      if (event === 'write') return
      if (event === 'time') attempt++
      await (event === 'time' ? this.#retry(state) : this.#repair())
    }
  }

  /** True if the files are known to differ, because a repair has failed or was given up. */
  get #isUnrepaired (): boolean {
    return this.#fault?.step === 'write' || this.#fault?.step === 'fight'
  }

  #retrySecondsOf (attempt: number): number {
    const steps = [this.#refusal?.step, this.#fault?.step]
    if (steps.includes('fight')) return Infinity
    if (steps.includes('write')) return retrySeconds[attempt] ?? retrySeconds.at(-1)!
    return this.#fault !== null || this.#isCheckBroken ? retrySeconds[attempt] ?? Infinity : Infinity
  }

  /** Waits for the next write, for a change of the files, or for the end of the time. */
  async #wait (seconds: number, signal: AbortSignal): Promise<'write' | 'files' | 'time'> {
    const deadline = performance.now() + seconds * 1000
    for (;;) {
      const leftMs = Math.max(0, deadline - performance.now())
      await sleep(Math.min(this.#inspectMs, leftMs), null, { signal }).catch(() => {})
      if (signal.aborted) return 'write'
      const isDifferent = await this.#inspect() !== null
      if (isDifferent !== this.#isUnrepaired) return 'files'
      if (performance.now() >= deadline) return 'time'
    }
  }

  async #retry (state: State): Promise<void> {
    const isWorthTrying = this.#refusal?.step === 'write' || (this.#isCheckBroken && await this.#runScript('check') === null)
    if (isWorthTrying) await this.#apply(state)
    else if (this.#fault !== null) await this.#repair()
  }

  /** Puts the files of a state on trial, and activates them if they pass the check. */
  async #apply ({ revision, values }: State): Promise<void> {
    this.#isCheckBroken = false
    if (this.#isUnrepaired) this.#fault = null
    let files: Files
    try {
      if (values === null) throw new Error('the collection does not exist, so the last files stay')
      files = await this.#options.render(values)
    } catch (error) {
      this.#refusal = { step: 'render', reason: (error as Error).message }
      return
    }
    this.#refusal = await this.#try(files, revision)
    if (this.#refusal === null) this.#fault = await this.#activate()
  }

  async #try (files: Files, revision: number): Promise<Failure | null> {
    try {
      const isWritten = await this.#destination.findDifference(files) !== null
      if (isWritten) await this.#change(() => this.#destination.write(files))
      // Another program may have written the same files, without running the scripts.
      if (isWritten || !isDeepStrictEqual(files, this.#good)) {
        const failure = await this.#runScript('check')
        if (failure !== null) {
          await this.#change(() => this.#destination.undo())
          return failure
        }
        this.#needsCheck = false
        this.#needsExec = true
      }
      await this.#change(() => this.#destination.keep())
      this.#good = files
      this.#intactStamp = null
      if (isWritten) stdout.write(`Wrote revision ${revision} to ${this.#options.path}.\n`)
      return null
    } catch (error) {
      return await this.#failedWrite(error, '')
    }
  }

  /** Restores the last good files. They stay after a failed check, because there are no better ones. */
  async #repair (): Promise<void> {
    const difference = await this.#inspect()
    const now = performance.now()
    if (now - this.#repairs.at > fightMs) this.#repairs.count = 0
    if (difference !== null && this.#repairs.count >= repairsMax) return this.#giveUp(difference)
    // The program may have loaded the wrong files.
    if (difference !== null || this.#fault?.step !== 'exec') [this.#needsCheck, this.#needsExec] = [true, true]
    if (difference !== null) {
      try {
        await this.#change(() => this.#destination.write(this.#good!))
        await this.#change(() => this.#destination.keep())
      } catch (error) {
        this.#fault = await this.#failedWrite(error, `cannot repair ${difference}: `)
        return
      }
      this.#repairs = { count: this.#repairs.count + 1, at: now }
      stderr.write(`changewell: repaired ${difference}, which was edited or deleted\n`)
    }
    this.#fault = await this.#activate()
  }

  /** Compares the files after the scripts. A second difference in a row is probably the work of a script. */
  async #verify (): Promise<void> {
    const isChanged = async (): Promise<boolean> => (
      this.#fault?.step === 'changed' || (!this.#isUnrepaired && await this.#inspect() !== null))
    if (!await isChanged()) return
    await this.#repair()
    if (await isChanged()) this.#giveUp(await this.#inspect() ?? this.#options.path)
  }

  #giveUp (path: string): void {
    const reason = `${path} changes again after each repair. Stop the script or program that changes it, and restart sync.`
    this.#fault = { step: 'fight', reason }
  }

  /** Runs the scripts that the last good files still need. */
  async #activate (): Promise<Failure | null> {
    const checkFailure = this.#needsCheck ? await this.#runScript('check') : null
    if (checkFailure !== null) return checkFailure
    this.#needsCheck = false
    const difference = await this.#inspect()
    if (difference !== null) return { step: 'changed', reason: `${difference} has changed since it was written` }
    const failure = this.#needsExec ? await this.#runScript('exec') : null
    this.#needsExec = failure !== null
    return failure
  }

  /** Returns the path of a file that differs from the last good files. Reads them only if their metadata is new. */
  async #inspect (): Promise<string | null> {
    if (this.#good === null) return null
    const start = performance.now()
    const stamp = stampOf(this.#destination.pathsOf(this.#good))
    this.#inspectMs = Math.min(inspectMsMax, Math.max(inspectMs, (performance.now() - start) * 100))
    if (stamp !== null && stamp === this.#intactStamp) return null
    const difference = await this.#destination.findDifference(this.#good).catch(() => this.#options.path)
    if (difference === null) this.#intactStamp = stamp
    return difference
  }

  async #failedWrite (error: unknown, context: string): Promise<Failure> {
    // The first error is the cause, and the consumer must report it.
    await this.#change(() => this.#destination.undo()).catch(() => {})
    return { step: 'write', reason: context + (explainPathFailure(error, this.#options.path) as Error).message }
  }

  /** Runs changes of the files one after another. */
  #change<Result> (action: () => Promise<Result>): Promise<Result> {
    const result = this.#writing.then(action)
    this.#writing = result.catch(() => {})
    return result
  }

  /** Returns null after a success or without such a script. A failure has the end of the output. */
  async #runScript (step: 'check' | 'exec'): Promise<Failure | null> {
    const script = this.#options[step]
    if (script === undefined) return null
    let output = ''
    const onOutput = (text: string): void => {
      stderr.write(text)
      if (!this.#options.hidesOutput) output = (output + text).slice(-outputLengthMax)
    }
    this.#isInScript = true
    const timeoutSeconds = this.#options.timeout
    const failure = await runScript(script, { timeoutSeconds, onOutput, onStop: () => this.#stop() })
    this.#isInScript = false
    if (failure === null) return null
    // The script itself can contain a secret, and every reader of the tenant sees the report.
    return { step, reason: `--${step} failed (${failure})${output.trim() === '' ? '' : `: ${output.trim()}`}` }
  }

  /** Takes back files that have not passed the check. No change of the files starts afterwards. */
  async #stop (): Promise<void> {
    const undone = this.#change(() => this.#destination.undo())
    this.#writing = new Promise(() => {})
    await Promise.allSettled([undone, this.#subscription.close()])
  }
}
