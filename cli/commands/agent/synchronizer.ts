import { stderr, stdout } from 'node:process'
import { setTimeout as sleep } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { explainPathFailure } from '../../failures/path-failure.ts'
import { exitWith, stopSignals } from '../../processes/process-group.ts'
import { printLongWarning, printWarning } from '../../terminal/print-warning.ts'
import { OutputTail } from '../../processes/output-tail.ts'
import { runScript } from '../../processes/run-script.ts'
import type { KeyValue } from '../../sealing/opener.ts'
import type { Confirmer } from './confirmer.ts'
import type { Destination, Files } from './destination.ts'
import { ExpectedFiles } from './expected-files.ts'
import { RepairPolicy } from './repair-policy.ts'
import { withoutTrial, type State, type Subscription } from './subscription.ts'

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
  repair: boolean
  /** Returns the part of a script's output that a report may have. Without it, reports have no output. */
  quote: ((output: OutputTail) => string) | undefined
  confirmer: Confirmer
  render: (values: KeyValue[]) => Promise<Files>
}

/** Why a state is not in use. */
interface Failure {
  /** `fight`: the files change again after each repair. */
  step: 'render' | 'write' | 'check' | 'exec' | 'fight'
  reason: string
}

/** Delays before a failed step is tried again. Only a write of the files repeats the last one without end. */
const retrySeconds = [1, 2, 4, 8, 16, 32, 64]

/** Without files, there is nothing to compare. */
const idleMs = 60_000

/** Applies the newest state after each write, and repairs the files in between. */
export class Synchronizer {
  readonly #subscription: Subscription
  readonly #destination: Destination
  readonly #options: Options
  readonly #policy = new RepairPolicy()
  #good: ExpectedFiles | null = null
  /** The last good files without a trial. */
  #committed: Files | null = null
  /** True while the files or the program can have the values of a trial. */
  #hasTrial = false
  /** True if the scripts have succeeded without changing the files. A change during a repair is then not theirs. */
  #scriptsKeepFiles = false
  /** Why the files of the newest state are not in place. */
  #refusal: Failure | null = null
  /** Why the program may not use the last good files. */
  #fault: Failure | null = null
  /** At the start, the program may have missed the files that are already there. */
  #needsCheck = true
  #needsExec = true
  /** True if the check also fails with the last good files, so that a refused state may be correct. */
  #isCheckBroken = false
  #hasAccepted = false
  #isInScript = false
  #isStopped = false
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
    this.#options.confirmer.start()
    if (this.#options.once) return await this.#runOnce(this.#subscription.read())
    const found = await this.#destination.read().catch(() => null)
    this.#committed = found
    if (found !== null) this.#good = new ExpectedFiles(this.#destination, found)
    for (let state = this.#subscription.read(); ; state = await this.#subscription.next()) await this.#maintain(state)
  }

  async #runOnce (state: State): Promise<void> {
    await this.#apply(state)
    const { confirmer } = this.#options
    const reason = (this.#refusal ?? this.#fault)?.reason ?? await confirmer.waitForProbe()
    confirmer.stop()
    if (reason !== null) this.#subscription.reject(state.revision, reason)
    process.exitCode = reason === null ? 0 : 1
  }

  /** Applies a state, and then retries and repairs until the next write. */
  async #maintain (state: State): Promise<void> {
    const outdated = new AbortController()
    void this.#subscription.changed.then(() => outdated.abort())
    this.#policy.noteWrite()
    await this.#apply(state)
    for (let attempt = 0, reported = '', isFirst = true; ; isFirst = false) {
      const reason = (this.#refusal ?? this.#fault)?.reason ?? ''
      if (this.#fault !== null) this.#options.confirmer.cancel()
      if (reason === '') this.#options.confirmer.confirm(state.revision)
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
      await sleep(Math.min(this.#good?.intervalMs ?? idleMs, leftMs), null, { signal }).catch(() => {})
      if (signal.aborted) return 'write'
      const isDifferent = await this.#inspect() !== null
      if (this.#options.repair && isDifferent !== this.#isUnrepaired) return 'files'
      if (performance.now() >= deadline) return 'time'
    }
  }

  async #retry (state: State): Promise<void> {
    const isWorthTrying = this.#refusal?.step === 'write' || (this.#isCheckBroken && await this.#runScript('check') === null)
    if (isWorthTrying) await this.#apply(state)
    else if (this.#fault !== null) await this.#repair()
  }

  /** Writes the files of a state, and activates them if they pass the check. */
  async #apply (state: State): Promise<void> {
    this.#isCheckBroken = false
    if (this.#isUnrepaired) this.#fault = null
    this.#refusal = await this.#try(state)
    if (this.#refusal === null) this.#fault = await this.#activate()
    if (state.trial !== null) return
    if (this.#refusal === null) this.#committed = this.#good!.written
    else if (this.#hasTrial && this.#committed !== null) this.#fault = await this.#returnTo(this.#committed)
    this.#hasTrial &&= this.#fault?.step === 'write'
  }

  /** Replaces the files of an ended trial although the committed state is refused. */
  async #returnTo (files: Files): Promise<Failure | null> {
    this.#good = new ExpectedFiles(this.#destination, files)
    this.#scriptsKeepFiles = false
    this.#needsExec = true
    try {
      await this.#change(() => this.#destination.write(files))
      await this.#change(() => this.#destination.keep())
    } catch (error) {
      return await this.#failedWrite(error, '')
    }
    return await this.#activate()
  }

  async #try ({ revision, values, trial }: State): Promise<Failure | null> {
    let files: Files
    try {
      if (values === null) throw new Error('the collection does not exist, so the last files stay')
      files = await this.#options.render(values)
    } catch (error) {
      return { step: 'render', reason: (error as Error).message }
    }
    try {
      const isSame = isDeepStrictEqual(files, this.#good?.written)
      // A killed process can have left the files of the same trial.
      this.#hasTrial ||= isSame && trial !== null
      if (isSame && this.#fault === null && await this.#good!.findChange() === null) return null
      const isWritten = await this.#destination.findDifference(files) !== null
      if (isWritten) await this.#change(() => this.#destination.write(files))
      // Another program may have written the same files, without running the scripts.
      if (isWritten || !isSame) {
        const failure = await this.#runScript('check')
        if (failure !== null) {
          await this.#change(() => this.#destination.undo())
          return failure
        }
        this.#needsCheck = false
        this.#needsExec = true
      }
      this.#hasTrial ||= trial !== null
      await this.#change(() => this.#destination.keep())
      this.#good = new ExpectedFiles(this.#destination, files)
      this.#scriptsKeepFiles = false
      if (isWritten) stdout.write(`Wrote revision ${revision} to ${this.#options.path}.\n`)
      return null
    } catch (error) {
      return await this.#failedWrite(error, '')
    }
  }

  /** Restores the last good files, or repeats a script. They stay after a failed check: there are no better ones. */
  async #repair (): Promise<void> {
    const good = this.#good!
    const path = await this.#inspect()
    const keepsAllWords = path !== null && await good.keepsAllWords()
    const response = path === null ? 'repair' : this.#policy.respond(performance.now(), keepsAllWords)
    if (response === 'give up') return this.#giveUp(path!)
    if (response === 'accept' && this.#fault === null) return await this.#accept(path!)
    const runsScripts = response !== 'restore' || this.#fault !== null
    // A script that edits or moves the files needs them as they were written.
    const needsWrite = path !== null || good.isAltered
    // The program may have loaded the wrong files.
    if (runsScripts && (needsWrite || this.#fault?.step !== 'exec')) [this.#needsCheck, this.#needsExec] = [true, true]
    if (runsScripts) good.reset()
    try {
      if (needsWrite) await this.#change(() => this.#destination.write(good.files))
      if (needsWrite) await this.#change(() => this.#destination.keep())
    } catch (error) {
      this.#fault = await this.#failedWrite(error, `cannot repair ${path ?? this.#options.path}: `)
      return
    }
    if (path !== null) {
      this.#policy.noteRepair(performance.now(), keepsAllWords)
      stderr.write(`changewell: repaired ${path}, which ${runsScripts ? 'was edited or deleted' : 'changes after each --exec. The scripts do not run again.'}\n`)
    }
    if (runsScripts) this.#fault = await this.#activate()
  }

  async #accept (path: string): Promise<void> {
    if (!this.#hasAccepted) printWarning(`a program saves ${path} again after a repair. From now on, sync leaves changes that remove no word.`)
    this.#hasAccepted = true
    await this.#good!.accept()
  }

  #giveUp (path: string): void {
    const reason = `${path} changes again after each repair. Stop the program that changes it and restart sync, or add --no-repair.`
    this.#fault = { step: 'fight', reason }
  }

  /** Runs the scripts that the last good files still need. The scripts may edit, move or delete the files. */
  async #activate (): Promise<Failure | null> {
    const good = this.#good!
    const { check, exec } = this.#options
    if (!this.#needsCheck && !this.#needsExec) return null
    // The destination notes the access of the files before a script can move them.
    await good.findChange()
    let failure = this.#needsCheck ? await this.#runScript('check') : null
    this.#needsCheck = failure !== null
    if (failure === null) failure = await this.#options.confirmer.reload(() => this.#runScript('exec'))
    this.#needsExec = failure !== null
    if (failure === null && exec !== undefined) this.#policy.noteExec(performance.now())
    if ((check ?? exec) !== undefined && !this.#scriptsKeepFiles) await good.accept()
    this.#scriptsKeepFiles ||= failure === null && !good.isAltered
    return failure
  }

  /** Returns the path of a file that needs a repair. */
  async #inspect (): Promise<string | null> {
    return this.#options.repair && this.#good !== null ? await this.#good.findChange() : null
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
    if (this.#isStopped) return await new Promise(() => {})
    const tail = new OutputTail()
    const onOutput = (text: string): void => {
      stderr.write(text)
      tail.add(Buffer.from(text))
    }
    this.#isInScript = true
    const timeoutSeconds = this.#options.timeout
    const failure = await runScript(script, { timeoutSeconds, onOutput, onStop: () => this.#stop() })
    this.#isInScript = false
    if (failure === null) return null
    const output = this.#options.quote?.(tail) ?? ''
    // The script itself can contain a secret, and every reader of the tenant sees the report.
    return { step, reason: `--${step} failed (${failure})${output === '' ? '' : `: ${output}`}` }
  }

  /** Takes back unchecked files, and those of a trial. This object then starts no change and no script. */
  async #stop (): Promise<void> {
    this.#isStopped = true
    this.#options.confirmer.stop()
    const undone = this.#change(() => this.#destination.undo())
    this.#writing = new Promise(() => {})
    await Promise.allSettled([undone, this.#subscription.close('request')])
    if (!this.#hasTrial) return
    const last = new Synchronizer(this.#subscription, this.#destination, this.#options)
    last.#committed = this.#committed
    await last.#restore()
  }

  async #restore (): Promise<void> {
    stderr.write('changewell: restoring the committed files\n')
    await this.#apply(withoutTrial(this.#subscription.read()))
    if (this.#refusal !== null && this.#committed !== null) this.#fault = await this.#returnTo(this.#committed)
    const failure = this.#fault ?? this.#refusal
    if (failure !== null) printLongWarning(failure.reason)
  }
}
