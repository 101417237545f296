import { hostname } from 'node:os'
import { resolve } from 'node:path'
import { stderr, stdout } from 'node:process'
import { setTimeout as sleep } from 'node:timers/promises'
import { Option, type Command } from 'commander'
import { ExplainedError } from '../../../model/explained-error.ts'
import { renderFile, renderFolder } from '../../../model/files/render/render.ts'
import { collectionArgument } from '../arguments.ts'
import { addNodeOptions } from '../call.ts'
import { durationOption } from '../duration.ts'
import { explainPathFailure } from '../failures/path-failure.ts'
import { exitWith, stopSignals } from '../process-group.ts'
import { extensions, printWarning } from '../transfer/files/format.ts'
import type { Target } from '../transfer/files/read-files.ts'
import { runScript } from '../transfer/run-script.ts'
import { layoutOf } from '../transfer/files/write-files.ts'
import type { Destination } from './destination.ts'
import { addSubscriptionOptions, Subscription, type State, type SubscriptionOptions } from './subscription.ts'
import { SyncedFile } from './synced-file.ts'
import { SyncedFolder } from './synced-folder.ts'

interface Options extends SubscriptionOptions {
  check?: string
  exec?: string
  timeout: number
  format: 'json' | 'yaml'
  nest?: true
  text?: boolean
}

/** Delays before `--exec` or a failed write of the files is tried again. A new write ends the series. */
const retrySeconds = [1, 2, 4, 8, 16, 32, 64]

/** A report has room for this much output of a script. */
const outputLengthMax = 800

export default function sync (command: Command): void {
  addNodeOptions(command)
    .description('Keeps a file or a folder equal to the effective values of a collection. Each write changes the files in one step. ' +
      'While no node responds, the command starts from its copy.')
    .addArgument(collectionArgument())
    .argument('<path>', `A folder with one file for each key, or a ${extensions} file for all keys`)
    .option('--check <script>', 'Run this shell command on the new files. If it fails, the last good files return.')
    .option('--exec <script>', 'Run this shell command at the start, and after each change of the files that has passed --check')
    .addOption(durationOption('--timeout <duration>', 'Time limit for each script').default(60, '60s'))
    .option('--once', 'Write the files once and exit')
    .addOption(new Option('--format <format>', 'Format of the files in a folder').choices(['json', 'yaml']).default('json'))
    .option('--text', 'In a folder, write each string as a text file with the name of its key (default)')
    .option('--no-text', 'In a folder, also write strings in the format of --format')
    .option('--nest', 'In a single file, make nested objects from dotted keys, such as db.port')
  addSubscriptionOptions(command, 'the name of the collection')
    .action(run)
    .addHelpText('after', `
Examples:
  changewell sync acme/production/nginx /etc/nginx/conf.d --check 'nginx -t' --exec 'nginx -s reload'
  changewell sync acme/production/config app.yaml --once
  changewell sync acme/production/env .env --name billing --exec 'systemctl restart billing'`)
}

async function run (target: Target, path: string, options: Options, command: Command): Promise<void> {
  if (path === '-') throw new ExplainedError('sync needs a file or a folder. For standard output, run: changewell export', 2)
  const format = layoutOf(path, { ...options, warn: printWarning })
  if (command.getOptionValueSource('format') === 'cli' && (format ?? options.format) !== options.format) {
    printWarning(`--format is ignored, because the name ${path} determines the format`)
  }
  // The instance stays the same after a restart, so the list of consumers has no entry for the previous process.
  const instance = [...`${hostname()}:${resolve(path)}`.replace(/\p{Cc}/gu, '?')].slice(0, 128).join('')
  const subscription = await Subscription.open(target, options, { name: [...target.collection].slice(0, 128).join(''), instance })
  try {
    const destination = format === null
      ? await SyncedFolder.open(resolve(path), target.collection, (values) => (
        renderFolder(values, { format: options.format, text: options.text !== false, keepsExtensions: true })))
      : await SyncedFile.open(resolve(path), (values) => renderFile(values, format, { ...options, warn: printWarning }))
    await destination.undo()
    await new Synchronizer(subscription, destination, path, options).run()
  } catch (error) {
    throw explainPathFailure(error, path)
  } finally {
    await subscription.close()
  }
}

/** Why a state is not in use. */
interface Failure {
  reason: string
  /** True if the same state can succeed later. */
  isTemporary: boolean
}

/** Applies the newest state after each write. */
class Synchronizer {
  readonly #subscription: Subscription
  readonly #destination: Destination
  readonly #path: string
  readonly #options: Options
  /** At the start, the program may have missed the files that are already there. */
  #needsCheck = true
  #needsExec = true
  #isInScript = false
  /** The running change of the files. */
  #writing: Promise<unknown> = Promise.resolve()

  constructor (subscription: Subscription, destination: Destination, path: string, options: Options) {
    this.#subscription = subscription
    this.#destination = destination
    this.#path = path
    this.#options = options
  }

  async run (): Promise<void> {
    const subscription = this.#subscription
    // `runScript` handles a signal during a script.
    for (const signal of stopSignals) {
      process.on(signal, () => { if (!this.#isInScript) void this.#stop().then(() => exitWith(signal)) })
    }
    for (let state = subscription.read(), attempt = 0; ; attempt++) {
      const failure = await this.#apply(state)
      if (failure === null) subscription.confirm(state.revision)
      else subscription.reject(state.revision, failure.reason)
      if (this.#options.once) {
        process.exitCode = failure === null ? 0 : 1
        return
      }
      const seconds = failure?.isTemporary === true ? retrySeconds[attempt] : undefined
      const isRetry = seconds !== undefined && await Promise.race([sleep(seconds * 1000, true), subscription.changed])
      if (isRetry) continue
      state = await subscription.next()
      attempt = -1
    }
  }

  async #apply ({ revision, values }: State): Promise<Failure | null> {
    const { check, exec } = this.#options
    if (values === null) return { reason: 'the collection does not exist, so the last files stay', isTemporary: false }
    try {
      const isChanged = await this.#change(() => this.#destination.write(values))
      const reason = check !== undefined && (isChanged || this.#needsCheck) ? await this.#runScript(check) : null
      await this.#change(() => reason === null ? this.#destination.keep() : this.#destination.undo())
      if (reason !== null) return { reason, isTemporary: false }
      if (isChanged) stdout.write(`Wrote revision ${revision} to ${this.#path}.\n`)
      this.#needsCheck = false
      this.#needsExec ||= isChanged
    } catch (error) {
      // The first error is the cause, and the consumer must report it.
      await this.#change(() => this.#destination.undo()).catch(() => {})
      const explained = explainPathFailure(error, this.#path) as Error
      return { reason: explained.message, isTemporary: !(error instanceof ExplainedError) }
    }
    const reason = exec !== undefined && this.#needsExec ? await this.#runScript(exec) : null
    this.#needsExec = reason !== null
    return reason === null ? null : { reason, isTemporary: true }
  }

  /** Runs changes of the files one after another. */
  #change<Result> (action: () => Promise<Result>): Promise<Result> {
    const result = this.#writing.then(action)
    this.#writing = result.catch(() => {})
    return result
  }

  /** Returns null after a success, or the failure with the end of the output. */
  async #runScript (script: string): Promise<string | null> {
    let output = ''
    const onOutput = (text: string): void => {
      stderr.write(text)
      output = (output + text).slice(-outputLengthMax)
    }
    this.#isInScript = true
    const timeoutSeconds = this.#options.timeout
    const failure = await runScript(script, { timeoutSeconds, onOutput, onStop: () => this.#stop() })
    this.#isInScript = false
    // The script itself can contain a secret, and every reader of the tenant sees the report.
    const name = script === this.#options.check ? '--check' : '--exec'
    return failure === null ? null : `${name} failed (${failure})${output.trim() === '' ? '' : `: ${output.trim()}`}`
  }

  /** Takes back files that have not passed the check. No change of the files starts afterwards. */
  async #stop (): Promise<void> {
    const undone = this.#change(() => this.#destination.undo())
    this.#writing = new Promise(() => {})
    await Promise.allSettled([undone, this.#subscription.close()])
  }
}
