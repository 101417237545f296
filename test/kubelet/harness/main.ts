/* Entry point of `npm run test:kubelet`. See ../README.md. */
import { existsSync, mkdirSync, readdirSync } from 'node:fs'
import { join, relative } from 'node:path'
import { parseArgs } from 'node:util'
import { project } from '../../support/project.ts'
import { waitFor } from '../../support/wait-for.ts'
import { isRunning, removeCluster, runOnNode, startCluster } from './cluster.ts'
import { buildImages } from './images.ts'
import { cache, home, state } from './layout.ts'
import { missingNeeds } from './needs.ts'
import { lock, stopPrograms } from './processes.ts'
import { getTools } from './tools.ts'

const usage = `Usage: npm run test:kubelet -- [FILE ...]            run these scenarios, or all
       npm run test:kubelet -- --keep [FILE ...]     run only these scenarios, and keep the cluster until Ctrl-C
       npm run test:kubelet -- --enter [COMMAND ...] run a command or a shell on the node of the kept cluster`

const scenarios = 'test/kubelet/scenarios'
const scenarioSeconds = 1200
const cacheWaitSeconds = 3600

let isInterrupted = false
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) {
  process.on(signal, () => {
    isInterrupted = true
    stopPrograms()
  })
}

try {
  process.exitCode = await main(process.argv.slice(2))
} catch (error) {
  console.error(isInterrupted ? 'Interrupted.' : (error as Error).message)
  process.exitCode = 2
} finally {
  stopPrograms()
}

async function main (args: string[]): Promise<number> {
  if (args[0] === '--enter') return await runOnNode(args.length > 1 ? args.slice(1) : ['bash'], { TERM: process.env.TERM })
  const { values, positionals } = parseArgs({ args, allowPositionals: true, options: { keep: { type: 'boolean' }, help: { type: 'boolean' } } })
  if (values.help) {
    console.log(usage)
    return 0
  }
  const unknown = positionals.find((file) => !existsSync(file))
  if (unknown !== undefined) throw new Error(`The file ${unknown} does not exist.\n\n${usage}`)
  const files = positionals.length > 0 || values.keep
    ? positionals.map((file) => relative(project, file))
    : readdirSync(join(project, scenarios)).sort().map((name) => join(scenarios, name))

  const missing = missingNeeds()
  if (missing.length > 0) throw new Error(['These tests need:', ...missing].join('\n- '))

  for (const folder of [home, cache]) mkdirSync(folder, { recursive: true })
  if (await lock(join(home, 'lock'), 0) === undefined) {
    if (!existsSync(join(state, 'kept'))) throw new Error('Another run is using the cluster of this checkout. Wait for it, or stop it.')
    console.log('Using the kept cluster, with the images from its start')
    return await runScenarios(files)
  }
  try {
    await createCluster()
    const status = await runScenarios(files)
    if (values.keep) await keepCluster()
    return status
  } finally {
    stopPrograms()
    await removeCluster()
  }
}

async function createCluster (): Promise<void> {
  await removeCluster()
  mkdirSync(state)
  const unlock = await lock(join(cache, 'lock'), cacheWaitSeconds)
  if (unlock === undefined) throw new Error(`Another run has locked ${cache} for an hour. Stop it.`)
  await getTools()
  await buildImages()
  unlock()
  console.log('Starting Kubernetes')
  await startCluster()
}

async function keepCluster (): Promise<void> {
  mkdirSync(join(state, 'kept'))
  console.log('The cluster runs until Ctrl-C, at most for two hours. Enter it with "npm run test:kubelet -- --enter".')
  await waitFor(() => !isRunning(), 'the cluster to end', Infinity)
}

async function runScenarios (files: string[]): Promise<number> {
  // The tests of a file depend on each other, and the report must show the cluster at the failure.
  const variables = { TAP_BAIL: process.env.TAP_BAIL ?? '1', TAP_GREP: process.env.TAP_GREP, TAP_TIMEOUT: String(scenarioSeconds) }
  const results: string[] = []
  for (const file of files) {
    console.log(`\n# ${file}`)
    const start = performance.now()
    const isOk = await runOnNode(['node', '--import=tsx', 'test/kubelet/harness/reset.ts']) === 0 &&
      await runOnNode(['timeout', '--foreground', '--signal=KILL', String(scenarioSeconds + 60), 'node', '--import=tsx', file], variables) === 0
    results.push(`${isOk ? 'ok' : 'FAILED'} ${file} (${Math.round((performance.now() - start) / 1000)} s)`)
    if (!isOk) await runOnNode(['node', '--import=tsx', 'test/kubelet/harness/report.ts'])
  }
  console.log(['', ...results].join('\n'))
  return results.every((line) => line.startsWith('ok')) ? 0 : 1
}
