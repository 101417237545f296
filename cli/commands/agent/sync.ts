import { resolve } from 'node:path'
import { Option, type Command } from 'commander'
import { ExplainedError } from '../../../lib/explained-error.ts'
import type { Format } from '../../../formats/config/parse/format.ts'
import { renderFile, renderFolder } from '../../../formats/config/render/render.ts'
import { collectionArgument } from '../../options/arguments.ts'
import { addNodeOptions } from '../../options/node-options.ts'
import { addNestOptions, type NestOptions } from '../../options/nest-options.ts'
import { durationOption } from '../../options/duration.ts'
import { explainPathFailure } from '../../failures/path-failure.ts'
import { extensions } from '../../files/format.ts'
import { printWarning } from '../../terminal/print-warning.ts'
import type { Target } from '../../api/target.ts'
import { layoutOf } from '../../files/write-files.ts'
import { addWithholdOption } from '../../processes/withhold-credentials.ts'
import type { OutputTail } from '../../processes/output-tail.ts'
import { Confirmer } from './confirmer.ts'
import type { Files } from './destination.ts'
import { flagFileOf } from './flag-file.ts'
import { addProbeOptions } from './probe-options.ts'
import type { RequestMeter } from './requests/meter.ts'
import { addMetricsOption, withMeter, type MetricsOptions } from './requests/metrics-option.ts'
import { stableInstance } from './stable-instance.ts'
import { addSubscriptionOptions, Subscription, type SubscriptionOptions } from './subscription.ts'
import { SyncedFile } from './synced-file.ts'
import { SyncedFolder } from './synced-folder.ts'
import { Synchronizer, type Scripts } from './synchronizer.ts'
import { variableText } from './variables.ts'
import { Opener, type KeyValue } from '../../sealing/opener.ts'
import { renderOpened } from './opened-files.ts'
import { withoutSecrets } from './without-secrets.ts'

interface Options extends SubscriptionOptions, Scripts, MetricsOptions, NestOptions {
  format: 'json' | 'yaml'
  flagd?: true
  text?: boolean
  repair: boolean
}

/** A report has room for this much output of a script. */
const outputLengthMax = 800

export default function sync (command: Command): void {
  addWithholdOption(addNodeOptions(command))
    .description('Keeps a file or a folder equal to the own and inherited values of a collection. Each write changes the files in one step. ' +
      'Repairs files that were edited or deleted. While no node responds, the command starts from its copy.')
    .addArgument(collectionArgument())
    .argument('<path>', `A folder with one file for each key, or a ${extensions} file for all keys`)
    .option('--check <script>', 'Run this shell command on the new files. If it fails, the last good files return.')
    .option('--exec <script>', 'Run this shell command at the start, and after each change of the files that has passed --check')
    .addOption(durationOption('--timeout <duration>', 'Time limit for --check and for --exec').default(60, '60s'))
  addProbeOptions(command)
  addMetricsOption(command, ['once'])
    .option('--no-repair', 'Leave files that were edited or deleted as they are, until the next write')
    .option('--once', 'Write the files once and exit. With a probe, wait for it, and fail after --ready-timeout.')
    .addOption(new Option('--format <format>', 'Format of the files in a folder').choices(['json', 'yaml']).default('json'))
    .option('--text', 'In a folder, write each string as a text file with the name of its key (default)')
    .option('--no-text', 'In a folder, also write strings in the format of --format')
  addNestOptions(command)
    .addOption(new Option('--flagd', 'Check each key as a feature flag, and write a .json file for the flagd providers of OpenFeature').conflicts(['nest', 'omitNull']))
  addSubscriptionOptions(command, 'the name of the collection')
    .action((target: Target, path: string, options: Options) => (
      withMeter(options, (meter) => run(target, path, options, command, meter))))
    .addHelpText('after', `
Examples:
  changewell sync acme/production/nginx /etc/nginx/conf.d --check 'nginx -t' --exec 'nginx -s reload' --ready http://127.0.0.1/
  changewell sync acme/production/config app.yaml --once
  changewell sync acme/production/flags flags.json --flagd
  changewell sync acme/production/env .env --name billing --exec 'systemctl restart billing'`)
}

async function run (
  target: Target, path: string, options: Options, command: Command, meter: RequestMeter | undefined
): Promise<void> {
  if (path === '-') throw new ExplainedError('sync needs a file or a folder. For standard output, run: changewell export', 2)
  const format = layoutOf(path, { ...options, warn: printWarning })
  if (options.flagd && format !== 'json') throw new ExplainedError(`--flagd needs a .json file, such as flags.json, but the path is ${path}`, 2)
  if (command.getOptionValueSource('format') === 'cli' && (format ?? options.format) !== options.format) {
    printWarning(`--format is ignored, because the name ${path} determines the format`)
  }
  const opener = await Opener.of(target.collection, options)
  const newFileMode = opener.hasKeys ? 0o600 : 0o666
  const instance = stableInstance(resolve(path))
  const name = [...target.collection].slice(0, 128).join('')
  const requests = meter && (() => meter.counts)
  const subscription = await Subscription.open(target, options, { name, instance, requests })
  try {
    const destination = format === null
      ? await SyncedFolder.open(resolve(path), target.collection, newFileMode)
      : await SyncedFile.open(resolve(path), newFileMode)
    const render = (values: KeyValue[]): Promise<Files> => (
      format === null ? renderToFolder(values, options) : renderToFile(values, format, options))
    // A script can print the files, also those with the opened values of an earlier process.
    const quote = opener.hasKeys ? undefined : (output: OutputTail) => endOf(output, subscription.secrets)
    const confirmer = new Confirmer(subscription, options, quote)
    await new Synchronizer(subscription, destination, {
      ...options, path, render: renderOpened(render, opener, path), quote, confirmer,
    }).run()
  } catch (error) {
    throw explainPathFailure(error, path)
  } finally {
    await subscription.close()
  }
}

function endOf (output: OutputTail, secrets: string[]): string {
  return withoutSecrets(output, secrets).slice(-outputLengthMax).trim()
}

async function renderToFolder (values: KeyValue[], { format, text }: Options): Promise<Files> {
  const files: Files = new Map()
  for await (const { path, content } of renderFolder(values, { format, text: text !== false, keepsExtensions: true })) {
    if (files.has(path)) throw new ExplainedError(`two keys need the file name ${JSON.stringify(path)}. Rename one of them.`)
    files.set(path, Buffer.from(content))
  }
  return files
}

async function renderToFile (values: KeyValue[], format: Format, { nest, omitNull, flagd }: Options): Promise<Files> {
  if (flagd) values = flagFileOf(values)
  if (format === 'env') values = values.map(({ key, data }) => ({ key, data: JSON.stringify(variableText(data)) }))
  let content = ''
  for await (const part of renderFile(values, format, { nest, omitNull, warn: printWarning })) content += part
  return new Map([['', Buffer.from(content)]])
}
