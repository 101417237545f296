import { constants } from 'node:os'
import { basename } from 'node:path'
import { stderr } from 'node:process'
import { setTimeout as sleep } from 'node:timers/promises'
import { InvalidArgumentError, Option, type Command } from 'commander'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { backoffMs } from '../../../lib/retry.ts'
import { environmentWith } from '../../../app/config.ts'
import { collectionArgument } from '../../options/arguments.ts'
import { addNodeOptions } from '../../options/node-options.ts'
import { durationOption } from '../../options/duration.ts'
import { exitWith, stopSignals } from '../../processes/process-group.ts'
import type { Target } from '../../api/target.ts'
import { addWithholdOption } from '../../processes/withhold-credentials.ts'
import { FailedInstances } from './failed-instances.ts'
import { Fallback } from './fallback.ts'
import { forwardSignals } from '../../processes/forward-signals.ts'
import { exitLike, Program, type Exit } from '../../processes/program.ts'
import { LastEnd } from './last-end.ts'
import type { Outcome } from './outcomes.ts'
import { addProbeOptions, hasProbe } from './probe-options.ts'
import { assertMarkable } from './ready-mark.ts'
import type { RequestMeter } from './requests/meter.ts'
import { addMetricsOption, withMeter, type MetricsOptions } from './requests/metrics-option.ts'
import { runJob } from './run-job.ts'
import { causeOf, Service } from './service.ts'
import { addSubscriptionOptions, ringChoiceOf, Subscription, type SubscriptionOptions } from './subscription.ts'
import { Supervisor, type SupervisorOptions } from './supervisor.ts'
import { openVariables, variablesOf } from './variables.ts'
import { Opener } from '../../sealing/opener.ts'

interface Options extends SubscriptionOptions, MetricsOptions, Omit<SupervisorOptions, 'opener'> {
  /** In seconds. */
  trialTime: number
  restart?: true
  job?: true
}

type RunOptions = Options & { name: string, meter: RequestMeter | undefined }

/** Delays before `--restart` starts a program that has ended during its start. */
const restartMsMin = 1000
const restartMsMax = 30_000

export default function runCommand (command: Command): void {
  addNodeOptions(command)
    .description('Runs a program with the own and inherited values of a collection as environment variables, and restarts it after a change. ' +
      'Passes on signals and the exit code. While no node responds, the command starts from its copy of the values.')
    .usage('[options] <collection> -- <program> [arguments...]')
    .addArgument(collectionArgument())
    .argument('<program...>', 'The program and its arguments')
  addProbeOptions(command, ['once', 'job'])
  addMetricsOption(command, ['once', 'job'])
    .addOption(new Option('--report-output', 'Report the last error from standard error with a failure. Readers of the tenant ' +
      'and the chat see it, without sealed values and the credentials of this command.').conflicts('once'))
    .addOption(new Option('--signal <name>', 'After a change, send this signal, such as HUP, instead of a restart. The variables stay the same, so only --confirm-signal confirms the change.')
      .argParser(parseSignal).conflicts('once'))
    .option('--confirm-signal', 'Confirm a change if the program still runs --start-time after the signal. For a program that fetches its values itself.')
    .option('--once', 'Ignore later changes, and report nothing')
    .addOption(new Option('--job', 'Like --once, but report whether the program has exited with 0').conflicts(['once', 'signal', 'restart']))
    .addOption(new Option('--restart', 'If a change crashes the program after a good start, ' +
      'start it again with the previous values instead of exiting. Use it for services.').conflicts('once'))
    .addOption(new Option('--allow <name>', 'Accept a key that could take over the program, such as PATH. Can be repeated.')
      .argParser((name, names: string[] = []) => [...names, name]))
    .addOption(durationOption('--start-time <duration>', 'Confirm values only when the program has run this long. If it fails sooner, it returns to the previous values.').default(1, '1s'))
    .addOption(durationOption('--trial-time <duration>', 'If the program fails this soon with new values, its next start gets the previous values').default(600, '10m'))
    .addOption(durationOption('--stop-timeout <duration>', 'Time between SIGTERM and SIGKILL in a restart').default(10, '10s'))
    .addOption(new Option('--mark-ready <file>', 'Keep this empty file while the probe passes, for the readiness probe of a pod. Needs --ready or --ready-exec.')
      .conflicts(['once', 'job', 'signal']))
    .addOption(durationOption('--drain <duration>', 'Time between the deletion of the file of --mark-ready and a restart').default(5, '5s'))
    .hook('preAction', assertMark)
  addWithholdOption(command)
  addSubscriptionOptions(command, 'the name of the program')
    .action(run)
    .addHelpText('after', `
A string becomes its text, and another value its JSON. Keys replace variables with the same name.

Examples:
  changewell run shop/env --restart --ready http://127.0.0.1:8080/health -- node app.js
  changewell run shop/env --restart --metrics-url http://127.0.0.1:8080/metrics -- node app.js
  changewell run shop/env --restart --ready-exec ./probe.sh --unseal shop.key -- ./worker
  changewell run shop/env --job -- ./nightly-report.sh
  changewell run shop/env --once -- ./migrate.sh`)
}

function assertMark (command: Command): void {
  const options = command.opts<Options>()
  if (options.markReady === undefined) {
    if (command.getOptionValueSource('drain') === 'cli') throw new ExplainedError('--drain needs a file. Add --mark-ready.', 2)
    return
  }
  if (!hasProbe(options)) throw new ExplainedError('--mark-ready needs a probe. Add --ready or --ready-exec.', 2)
  assertMarkable(options.markReady)
}

function parseSignal (text: string): NodeJS.Signals {
  const name = text.toUpperCase().replace(/^(SIG)?/, 'SIG')
  if (name in constants.signals) return name as NodeJS.Signals
  throw new InvalidArgumentError('Write the name of a signal, such as HUP or USR1.')
}

async function run (target: Target, words: string[], options: Options): Promise<void> {
  if (options.confirmSignal && options.signal === undefined) throw new ExplainedError('--confirm-signal needs a signal. Add --signal HUP, for example.', 2)
  if (options.restart && options.cache === false) throw new ExplainedError('--restart needs the previous values on disk. Remove --no-cache.', 2)
  const name = basename(words[0]!).replace(/\p{Cc}/gu, '?').slice(0, 128) || 'run'
  const start = options.once ? runOnce : runAndReport
  exitLike(await withMeter(options, (meter) => start(target, words, { ...options, name: options.name ?? name, meter })))
}

/** Never uses earlier values: a job must not run twice, and no list of consumers would show it. */
async function runOnce (target: Target, words: string[], options: RunOptions): Promise<Exit> {
  const opener = await Opener.of(target.collection, options)
  const subscription = await exitOnSignal(Subscription.open(target, options, { name: options.name }))
  const { values } = subscription.read()
  await subscription.close()
  const environment = environmentWith(await openVariables(variablesOf(values!, options.allow ?? []), opener))
  let program: Program | undefined
  forwardSignals(() => program)
  return await (program = await Program.start(words, environment, { sharesTerminal: true })).ended
}

/** Runs a job or a service as a consumer. With `--restart`, each start after a failure is a new consumer process. */
async function runAndReport (target: Target, words: string[], options: RunOptions): Promise<Exit> {
  const supervision = { ...options, opener: await Opener.of(target.collection, options) }
  // The values of one ring must not be the fallback of another.
  const source = { ...target, tenant: ringChoiceOf(target, options)?.own ?? target.tenant }
  const failedInstances = new FailedInstances(options, source)
  // A restart keeps this object, because it may have failed to store its blame on disk.
  let fallback: Fallback | undefined
  for (let quickRestarts = 0; ;) {
    const subscription = await subscribe(target, options, failedInstances)
    let service: Service
    let outcome: Outcome
    try {
      const { folder } = subscription
      if (!options.job) fallback ??= await Fallback.open(folder, [source, words], options.trialTime)
      const lastEnd = await LastEnd.open(folder, [source, words])
      service = new Service(subscription, words, options)
      outcome = fallback === undefined
        ? await runJob(subscription, service, supervision)
        : await new Supervisor(subscription, service, fallback, lastEnd, supervision).run()
      await report(subscription, service, outcome, fallback)
      if (outcome.failure !== undefined) await failedInstances.add(subscription.instance)
    } finally {
      await subscription.close()
    }
    const { exit, canRestart } = outcome
    if (exit instanceof Error) throw exit
    if (!options.restart || !canRestart || !service.stops.release()) return exit
    stderr.write(`changewell: starting ${words[0]} again\n`)
    if (service.hasStarted) quickRestarts = 0
    else await exitOnSignal(sleep(backoffMs(quickRestarts++, restartMsMin, restartMsMax)))
  }
}

async function subscribe (
  target: Target, options: RunOptions, failedInstances: FailedInstances
): Promise<Subscription> {
  const instance = await failedInstances.take()
  // After a signal, a program would fetch the committed values.
  const trials = options.signal === undefined ? undefined : false
  try {
    const { name, job, meter } = options
    const consumer = { name, instance, trials, job, requests: meter && (() => meter.counts) } as const
    return await exitOnSignal(Subscription.open(target, options, consumer))
  } catch (error) {
    if (instance !== undefined) await failedInstances.add(instance)
    throw error
  }
}

async function report (
  subscription: Subscription, { name }: Service, { exit, failure, endedBy }: Outcome, fallback: Fallback | undefined
): Promise<void> {
  if (failure === undefined) return await subscription.close(endedBy)
  const { revision, reason, isTrial } = failure
  if (endedBy === 'program') await subscription.crash(revision, reason)
  else await subscription.fail(revision, reason, fallback?.lastGood?.revision)
  if (exit instanceof Error) return
  const origin = isTrial ? 'a trial' : `revision ${revision}`
  stderr.write(`changewell: ${name} failed (${causeOf(exit)}) with the values of ${origin}\n`)
}

/** The first process of a container would ignore the signals while it waits. */
async function exitOnSignal<Result> (waiting: Promise<Result>): Promise<Result> {
  for (const signal of stopSignals) process.on(signal, exitWith)
  try {
    return await waiting
  } finally {
    for (const signal of stopSignals) process.off(signal, exitWith)
  }
}
