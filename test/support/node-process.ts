import { spawn, type ChildProcess } from 'node:child_process'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import type { Test } from 'tap'
import type { Environment } from '../../app/read-settings.ts'
import { isMeasured, program } from './build.ts'
import { project } from './project.ts'
import { tempDir } from './temp-dir.ts'
import { waitFor } from './wait-for.ts'

export interface NodeProcess {
  readonly child: ChildProcess
  /** Resolves to the base URL. Rejects with the process output when the process exits before it listens. */
  readonly listening: Promise<string>
  readonly ended: Promise<{ code: number | null, signal: NodeJS.Signals | null }>
  /** The newest lines of standard output and standard error. */
  readonly lines: string[]
  /** Sends the signal and resolves when the process has exited. */
  kill (signal: NodeJS.Signals): Promise<void>
}

export interface ListeningNodeProcess extends NodeProcess {
  readonly url: string
}

export interface NodeProcessOptions {
  /** Options of Node.js. */
  nodeArgs?: string[]
  /** A command that executes the node, such as `ip netns exec`. */
  through?: string[]
  /** The path of another build of `changewell`. */
  program?: string
}

const linesMax = 200

/** Starts `changewell serve` as a process and does not wait until it listens. Kills the process when the test ends. */
export function spawnNode (
  t: Test, environment: Environment = {},
  { nodeArgs = [], through = [], program: main = program() }: NodeProcessOptions = {}
): NodeProcess {
  const variables: Environment = {
    ...withoutSettings(process.env), CHANGEWELL_PORT: '0', CHANGEWELL_PEER_PORT: '0', CHANGEWELL_LOG_FORMAT: 'json', ...environment,
  }
  variables.CHANGEWELL_DATA_DIR ??= tempDir(t)
  const [command = '', ...args] = [...through, process.execPath, ...nodeArgs, main, 'serve']
  const child = spawn(command, args, { env: variables, cwd: project, stdio: ['ignore', 'pipe', 'pipe'] })
  const ended = new Promise<{ code: number | null, signal: NodeJS.Signals | null }>((resolve) => {
    child.once('close', (code, signal) => { resolve({ code, signal }) })
  })
  const lines: string[] = []
  const listening = new Promise<string>((resolve, reject) => {
    for (const stream of [child.stdout, child.stderr]) {
      createInterface({ input: stream }).on('line', (line) => {
        lines.push(line)
        if (lines.length > linesMax) lines.shift()
        const url = /https?:\/\/[0-9a-z.:[\]]+:[0-9]+/.exec(line)?.[0]
        // A warning about an issuer can come first, and has the URL of that issuer.
        if (url !== undefined && !line.includes('"issuer":')) resolve(url)
      })
    }
    void ended.then(({ code, signal }) => {
      reject(new Error(`the node exited (${code ?? signal}) before it listened:\n${lines.join('\n')}`))
    })
  })
  // A test that does not wait for the URL must not fail with an unhandled rejection.
  listening.catch(() => {})
  const node: NodeProcess = {
    child,
    listening,
    ended,
    lines,
    async kill (signal) {
      child.kill(signal)
      await ended
    },
  }
  t.teardown(async () => {
    // A process writes its coverage only when it exits by itself.
    if (isMeasured) await Promise.race([node.kill('SIGTERM'), sleep(5000, null, { ref: false })])
    await node.kill('SIGKILL')
  })
  return node
}

/** Starts `changewell serve` as a process and resolves when it listens. */
export async function startNodeProcess (
  t: Test, environment: Environment = {}, options: NodeProcessOptions = {}
): Promise<ListeningNodeProcess> {
  const node = spawnNode(t, environment, options)
  return { ...node, url: await node.listening }
}

/** A process that has loaded the program and waits for `start()`. */
export interface PreloadedNode {
  start: () => Promise<NodeProcess>
}

/**
 * Loads the program while another node still runs, because loading takes most of the start time. For tests that restart
 * a node many times.
 */
export function preloadNode (t: Test, environment: Environment): PreloadedNode {
  const loader = new URL('load-bundle.cjs', pathToFileURL(program()))
  const preload = `await (await import('${loader}')).loadBundle('program.cjs').loadServer()
    const keepAlive = setInterval(() => {}, 1e6)
    const started = new Promise((resolve) => process.once('SIGUSR2', resolve))
    console.log('loaded')
    await started
    clearInterval(keepAlive)`
  const node = spawnNode(t, environment, { nodeArgs: [`--import=data:text/javascript,${encodeURIComponent(preload)}`] })
  return {
    async start () {
      await Promise.race([waitFor(() => node.lines.includes('loaded'), 'the program to load'), node.ended])
      node.child.kill('SIGUSR2')
      return node
    },
  }
}

/** Removes the developer's own Changewell settings. */
function withoutSettings (environment: Environment): Environment {
  return Object.fromEntries(Object.entries(environment).filter(([name]) => !name.startsWith('CHANGEWELL_')))
}
