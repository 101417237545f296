import { resolve } from 'node:path'
import closeWithGrace from 'close-with-grace'
import type { Command } from 'commander'
import type { FastifyInstance } from 'fastify'
import { loadConfig } from '../../../app/config-loader.ts'
import { settings, type Config } from '../../../app/config.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { isPretty, openLog, type Log } from '../../../app/logger.ts'
import { SettingsError } from '../../../app/read-settings.ts'
import { settingsTable } from './settings-table.ts'
import { version } from '../../../app/version.ts'
import { banner } from './banner.ts'
import { exitNow, threadPoolIdle } from './exit.ts'
import { exitAfterDiskError } from './exit-after-disk-error.ts'
import { listen } from '../../../app/listen.ts'
import { explainStartFailure } from '../../../app/start-failure.ts'

/** Time for the database flush after all requests have ended. If the flush takes longer, the process is killed. */
const flushMsMax = 20_000

export default function serve (command: Command): void {
  command
    .description('Runs a node until it receives SIGTERM or SIGINT. All settings are environment variables.')
    .showHelpAfterError('The command "serve" takes no arguments. For a list of all settings, run: changewell serve --help')
    .action(run)
    .addHelpText('after', `
Examples:
  changewell serve
  CHANGEWELL_PORT=8080 CHANGEWELL_DATA_DIR=/var/lib/changewell changewell serve
`)
    .addHelpText('after', () => settingsTable(settings, command.createHelp()))
}

/** Resolves when the node listens. */
async function run (): Promise<void> {
  let config: Config
  try {
    config = loadConfig()
  } catch (error) {
    if (!(error instanceof SettingsError)) throw error
    throw new ExplainedError(`${error.message}\nFor a list of all settings, run: changewell serve --help`, error.exitCode)
  }
  try {
    await start(config)
  } catch (error) {
    const explanation = explainStartFailure(error, config)
    if (explanation === null) throw error
    // Exiting also closes the files and listeners that were opened before the failure.
    exitWith(explanation)
  }
}

async function start (config: Config): Promise<void> {
  // Imports the server module only after the settings were checked, because the import is slow.
  const { buildServer } = await import('../../../app/server.ts')
  const log = await openLog(config)
  const { logger } = log
  // The kernel ignores SIGTERM for the first process of a container until the process handles this signal.
  const isFirst = process.pid === 1
  if (isFirst) process.once('SIGTERM', exitNow)
  const app = await buildServer(config, logger)
  if (isFirst) process.off('SIGTERM', exitNow)
  // SIGHUP reloads credentials and certificates. Without credentials and certificates, SIGHUP stops the node, which is
  // the default behavior.
  const { access, tls } = app
  const isReloadable = access.isOn || tls.credentials.length > 0
  if (isReloadable) process.on('SIGHUP', () => { void Promise.all([access.reload(), tls.reload()]) })
  const { close } = closeWithGrace({
    delay: shutdownMsMax(config),
    skip: isReloadable ? ['SIGHUP'] : [],
    onTimeout: () => stopAtLimit(logger, config),
    onSecondSignal: (signal) => {
      logger.error({ signal }, 'second signal, process killed')
      exitNow()
    },
    onSecondError: (err) => {
      logger.fatal({ err }, 'uncaught error during shutdown, process killed')
      exitNow()
    },
  }, async ({ signal, err }) => {
    if (err !== undefined) logger.fatal({ err }, 'uncaught error, shutting down')
    else logger.info({ signal }, 'shutting down')
    if (err === undefined) await app.moves.drain()
    await app.close()
    logger.info('node stopped')
    await threadPoolIdle()
    // After the terminal is closed, the exit handlers of Node.js fail, and the process hangs at 100 % CPU.
    if (signal === 'SIGHUP' && process.stdout.isTTY) process.kill(process.pid, 'SIGKILL')
  })
  // The IPC channel of `changewell cluster` closes when that process exits, which can happen before this line runs.
  if (process.send !== undefined && !process.connected) return close()
  process.once('disconnect', close)
  await open(app, config, log)
  exitAfterDiskError(app)
}

function shutdownMsMax ({ shutdownSeconds }: Config): number {
  return shutdownSeconds * 1000 + flushMsMax
}

function stopAtLimit (logger: Log['logger'], config: Config): void {
  logger.error({ seconds: shutdownMsMax(config) / 1000 }, 'shutdown takes too long, process killed')
  exitNow()
}

/** Opens all listeners and starts joining the cluster. Prints a banner on a terminal. */
async function open (app: FastifyInstance, config: Config, { logger, output }: Log): Promise<void> {
  const { level } = app.log
  const hasBanner = isPretty(config)
  // The banner already shows the addresses of the listeners, so Fastify must not log them.
  if (hasBanner && level === 'info') app.log.level = 'warn'
  const { url, listeners, joined } = await listen(app)
  joined.catch(async (error: unknown) => {
    const explanation = explainStartFailure(error, config)
    if (explanation === null) app.log.fatal({ err: error }, 'failed to join the cluster')
    setTimeout(stopAtLimit, shutdownMsMax(config), logger, config)
    await app.close()
    await threadPoolIdle()
    if (explanation === null) process.exit(1)
    exitWith(explanation)
  })
  app.log.level = level
  if (hasBanner) {
    const certificateName = app.tls.otherNameFor(new URL(url).hostname)
    output.write(banner({ url, certificateName, listeners, config }))
  } else {
    app.log.info({ version, url, dataDir: resolve(config.dataDir) }, 'node started')
  }
}

function exitWith (explanation: string): never {
  process.stderr.write(`changewell: ${explanation}\n`)
  process.exit(1)
}
