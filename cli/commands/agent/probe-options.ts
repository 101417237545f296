import { Option, type Command } from 'commander'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { durationOption } from '../../options/duration.ts'

export interface ProbeOptions {
  ready?: string
  readyExec?: string
  /** In seconds. */
  readyTimeout: number
}

/** @param conflicts the options with which the command runs no probe */
export function addProbeOptions (command: Command, conflicts: string[] = []): Command {
  const url = 'Confirm values only when this URL responds with a status from 200 to 399, and report when it fails later. ' +
    'For tcp://HOST:PORT, a connection is enough.'
  return command
    .addOption(new Option('--ready <url>', url).conflicts(['readyExec', ...conflicts]))
    .addOption(new Option('--ready-exec <script>', 'Like --ready, but this shell command must exit with 0 within five seconds').conflicts(conflicts))
    .addOption(durationOption('--ready-timeout <duration>', 'Time for the first pass of the probe after a change').default(120, '2m'))
    .hook('preAction', assertProbe)
}

export function hasProbe ({ ready, readyExec }: ProbeOptions): boolean {
  return (ready ?? readyExec) !== undefined
}

/** The error of a parser for the option would print the URL with its password. */
function assertProbe (command: Command): void {
  const options = command.opts<ProbeOptions>()
  if (options.ready !== undefined && !isProbeUrl(options.ready)) {
    throw new ExplainedError('--ready needs a URL such as http://127.0.0.1:8080/health or tcp://127.0.0.1:5432. For a command, use --ready-exec.', 2)
  }
  if (options.readyExec?.trim() === '') throw new ExplainedError('--ready-exec is empty. Write a shell command that fails while the program is not ready.', 2)
  if (!hasProbe(options) && command.getOptionValueSource('readyTimeout') === 'cli') {
    throw new ExplainedError('--ready-timeout needs a probe. Add --ready or --ready-exec.', 2)
  }
}

function isProbeUrl (text: string): boolean {
  if (!URL.canParse(text)) return false
  const { protocol, port, pathname } = new URL(text)
  if (protocol === 'tcp:') return Number(port) > 0 && ['', '/'].includes(pathname)
  return protocol === 'http:' || protocol === 'https:'
}
