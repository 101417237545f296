import { constants } from 'node:os'
import { basename } from 'node:path'
import { stderr } from 'node:process'
import { setTimeout as sleep } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { InvalidArgumentError, Option, type Command } from 'commander'
import { ExplainedError } from '../../../model/explained-error.ts'
import { environmentWith } from '../../config.ts'
import { collectionArgument } from '../arguments.ts'
import { addNodeOptions } from '../call.ts'
import { durationOption } from '../duration.ts'
import type { Target } from '../transfer/files/read-files.ts'
import { Fallback, type Variables } from './fallback.ts'
import { exitLike, forwardedSignals, Program, type Exit } from './program.ts'
import { addSubscriptionOptions, Subscription, type State, type SubscriptionOptions } from './subscription.ts'
import { variablesOf } from './variables.ts'

interface Options extends SubscriptionOptions {
  signal?: NodeJS.Signals
  allow?: string[]
  stopTimeout: number
  startTime: number
}

export default function runCommand (command: Command): void {
  addNodeOptions(command)
    .description('Runs a program with the effective values of a collection as environment variables, and restarts it after a change. ' +
      'Passes on signals and the exit code. While no node responds, the command starts from its copy.')
    .usage('[options] <collection> -- <program> [arguments...]')
    .addArgument(collectionArgument())
    .argument('<program...>', 'The program and its arguments')
    .addOption(new Option('--signal <name>', 'After a change, send this signal, such as HUP, instead of a restart. The variables stay the same.')
      .argParser(parseSignal).conflicts('once'))
    .option('--once', 'Ignore later changes')
    .addOption(new Option('--allow <name>', 'Accept a key that could take over the program, such as PATH. Repeat the option for several keys.')
      .argParser((name, names: string[] = []) => [...names, name]))
    .addOption(durationOption('--start-time <duration>', 'If the program fails this soon after a restart, it returns to the previous values').default(1, '1s'))
    .addOption(durationOption('--stop-timeout <duration>', 'Time between SIGTERM and SIGKILL in a restart').default(10, '10s'))
  addSubscriptionOptions(command, 'the name of the program')
    .action(run)
    .addHelpText('after', `
A string becomes its text, and another value its JSON. Keys replace variables with the same name.

Examples:
  changewell run acme/production/env -- python app.py
  changewell run acme/production/env --once -- ./migrate.sh`)
}

function parseSignal (text: string): NodeJS.Signals {
  const name = text.toUpperCase().replace(/^(SIG)?/, 'SIG')
  if (name in constants.signals) return name as NodeJS.Signals
  throw new InvalidArgumentError('Write the name of a signal, such as HUP or USR1.')
}

async function run (target: Target, words: string[], options: Options): Promise<void> {
  const name = basename(words[0]!).replace(/\p{Cc}/gu, '?').slice(0, 128) || 'run'
  const subscription = await Subscription.open(target, options, { name })
  const fallback = new Fallback(subscription.folder, [target, words])
  exitLike(await new Supervisor(subscription, fallback, words, options).run().finally(() => subscription.close()))
}

/** Runs the program with the newest usable values. */
class Supervisor {
  readonly #subscription: Subscription
  readonly #fallback: Fallback
  readonly #words: string[]
  readonly #options: Options
  #program: Program | undefined
  #variables: Variables = new Map()
  /** The signal that has asked the program to end. No restart follows. */
  #stopSignal: NodeJS.Signals | null = null

  constructor (subscription: Subscription, fallback: Fallback, words: string[], options: Options) {
    this.#fallback = fallback
    this.#subscription = subscription
    this.#words = words
    this.#options = options
  }

  /** Resolves when the program ends, unless this class has ended it. */
  async run (): Promise<Exit> {
    const subscription = this.#subscription
    const lastGood = await this.#fallback.load()
    for (const signal of forwardedSignals) process.on(signal, () => this.#forward(signal))
    const first = subscription.read()
    if (lastGood === null) {
      await this.#start(this.#variablesOf(first))
      subscription.confirm(first.revision)
    } else {
      this.#variables = lastGood
      await this.#update(first)
    }
    if (this.#options.once) await subscription.close()
    for (;;) {
      const exit = await Promise.race([this.#program!.ended, subscription.changed])
      if (exit !== undefined) return exit
      await this.#update(await subscription.next())
    }
  }

  async #update (state: State): Promise<void> {
    try {
      await this.#apply(this.#variablesOf(state))
      await this.#fallback.save(null)
      this.#subscription.confirm(state.revision)
    } catch (error) {
      if (!(error instanceof ExplainedError)) throw error
      if (this.#program === undefined) await this.#start(this.#variables)
      await this.#fallback.save(this.#variables)
      this.#subscription.reject(state.revision, error.message)
    }
  }

  #variablesOf ({ values }: State): Variables {
    if (values === null) throw new ExplainedError('the collection does not exist, so the last values stay')
    return variablesOf(values, this.#options.allow ?? [])
  }

  /** @throws ExplainedError if the program does not run with these variables. It then runs with the previous ones. */
  async #apply (variables: Variables): Promise<void> {
    const { signal, stopTimeout, startTime } = this.#options
    const previous = this.#variables
    if (this.#program !== undefined) {
      if (isDeepStrictEqual(variables, previous) || this.#stopSignal !== null) return
      if (signal !== undefined) {
        this.#variables = variables
        return this.#program.signal(signal)
      }
      stderr.write(`changewell: the values have changed, restarting ${this.#words[0]}\n`)
      await this.#program.stop(stopTimeout)
    }
    try {
      await this.#start(variables)
      const exit = await Promise.race([this.#program!.ended, sleep(startTime * 1000, null)])
      if (exit === null || exit.code === 0 || this.#stopSignal !== null) return
      throw new ExplainedError(`${this.#words[0]} failed with the new values (${exit.signal ?? `exit code ${exit.code}`})`)
    } catch (error) {
      await this.#start(previous)
      throw error
    }
  }

  async #start (variables: Variables): Promise<void> {
    if (this.#stopSignal !== null && this.#program !== undefined) return
    this.#program = await Program.start(this.#words, environmentWith(variables))
    this.#variables = variables
  }

  #forward (signal: NodeJS.Signals): void {
    if (['SIGTERM', 'SIGINT', 'SIGQUIT'].includes(signal)) this.#stopSignal = signal
    this.#program?.signal(signal)
  }
}
