import { pino, stdSerializers, stdTimeFunctions, type DestinationStream, type Logger } from 'pino'
import type { Config } from './config.ts'
import { escapeControls } from '../lib/escape-controls.ts'
import { withSourceLines } from '../lib/source-lines.ts'
import { openLogOutput } from './log-output.ts'

export interface Log {
  logger: Logger
  /** Standard output, for text that is not a log line. */
  output: DestinationStream
}

/** Returns true if the log is formatted for a terminal, and false for JSON. */
export function isPretty ({ logFormat }: Pick<Config, 'logFormat'>): boolean {
  return logFormat === 'pretty' || (logFormat === 'auto' && process.stdout.isTTY === true)
}

/** Logs to standard output. */
export async function openLog (config: Pick<Config, 'logLevel' | 'logFormat'>): Promise<Log> {
  const output = openLogOutput((lines) => logger.warn({ lines }, 'standard output was blocked, log lines dropped'))
  const options = {
    level: config.logLevel,
    timestamp: stdTimeFunctions.isoTime,
    formatters: { level: (level: string) => ({ level }) },
    serializers: { err: serializeError },
  }
  const logger = pino(options, isPretty(config) ? await formatted(output) : plain(output))
  return { logger, output }
}

function serializeError (error: unknown): unknown {
  const serialized = stdSerializers.err(error as Error)
  if (error instanceof Error) serialized.stack = withSourceLines(serialized.stack)
  if (error instanceof AggregateError) serialized.aggregateErrors = error.errors.map(serializeError)
  return serialized
}

/** Log lines contain names and texts from clients. */
function plain (output: DestinationStream): DestinationStream {
  return process.stdout.isTTY ? { write: (line) => output.write(escapeControls(line)) } : output
}

/** Formats log lines for a terminal. */
async function formatted (output: DestinationStream): Promise<DestinationStream> {
  // Loaded on demand, because JSON logs do not need pino-pretty.
  const { prettyFactory } = await import('pino-pretty')
  const format = prettyFactory({ singleLine: true, ignore: 'pid,hostname', translateTime: 'SYS:HH:MM:ss.l' })
  const escaped = (_name: string, value: unknown): unknown => typeof value === 'string' ? escapeControls(value) : value
  return { write: (line) => output.write(format(JSON.parse(line, escaped))) }
}
