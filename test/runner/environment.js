import { existsSync, mkdirSync, readFileSync, symlinkSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { parseEnv } from 'node:util'
import { output, project } from './bundle.js'

// With this variable, each Node.js process needs 0.1 seconds more to start. Only npm needs it: see `support/npm.ts`.
const { NODE_EXTRA_CA_CERTS, ...environment } = process.env
environment.TEST_EXTRA_CA_CERTS = NODE_EXTRA_CA_CERTS

// Node.js 20 spends a tenth of the CPU time on optimizing functions that a test then hardly calls again, and as much on
// keeping the heap of a short process small.
export const v8Options = process.versions.node.startsWith('20.')
  ? ['--ticks-before-optimization=100', '--initial-old-space-size=256', '--no-memory-reducer']
  : []
environment.TEST_V8_OPTIONS = v8Options.join(' ')
// No Java program in a test runs long enough to gain from the optimizing compiler.
environment.JAVA_TOOL_OPTIONS = `${process.env.JAVA_TOOL_OPTIONS ?? ''} -XX:TieredStopAtLevel=1 -XX:+UseSerialGC`

/** The only other programs that the quick tests can start. Every POSIX system has them. */
const posixPrograms = ['sh', 'cat', 'cp', 'cut', 'env', 'grep', 'mkfifo', 'ps', 'rm', 'sleep', 'touch', 'true']

/** Returns the environment variables for the test files of a suite. */
export function environmentOf (suite) {
  if (suite === 'quick') return { ...environment, PATH: linkPrograms() }
  // `.ci/install` records where its programs are, so that a failure also repeats outside `.ci/run`.
  const files = ['tools.env', 'tools-ecosystem.env'].map((name) => join(project, '.cache', name)).filter(existsSync)
  const file = suite === 'ecosystem' ? files.at(-1) : files[0]
  const { TOOLS_PATH, ...tools } = file === undefined ? {} : parseEnv(readFileSync(file, 'utf8'))
  return { ...tools, ...environment, PATH: TOOLS_PATH ? TOOLS_PATH + delimiter + environment.PATH : environment.PATH }
}

/** Returns a folder that contains only Node.js and `posixPrograms`. */
function linkPrograms () {
  const folder = join(output, 'bin')
  if (existsSync(folder)) return folder
  mkdirSync(folder)
  symlinkSync(process.execPath, join(folder, 'node'))
  for (const name of posixPrograms) {
    const path = process.env.PATH.split(delimiter).map((each) => join(each, name)).find(existsSync)
    if (path !== undefined) symlinkSync(path, join(folder, name))
  }
  return folder
}
