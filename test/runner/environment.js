import { existsSync, mkdirSync, readFileSync, symlinkSync } from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import { parseEnv } from 'node:util'
import { output, project } from './bundle.js'
import { tunedNode } from './tuned-node.js'

// With this variable, each Node.js process needs 0.1 seconds more to start. Only npm needs it: see `support/npm.ts`.
const { NODE_EXTRA_CA_CERTS, ...environment } = process.env
environment.TEST_EXTRA_CA_CERTS = NODE_EXTRA_CA_CERTS

// No Java program in a test runs long enough to gain from the optimizing compiler.
environment.JAVA_TOOL_OPTIONS = `${process.env.JAVA_TOOL_OPTIONS ?? ''} -XX:TieredStopAtLevel=1 -XX:+UseSerialGC`

/** The only other programs that the quick tests can start. Every POSIX system has them. */
const posixPrograms = ['sh', 'cat', 'cp', 'cut', 'env', 'grep', 'mkfifo', 'ps', 'rm', 'sleep', 'touch', 'true']

/** Returns the environment variables for the test files of a suite. */
export function environmentOf (suite) {
  if (suite === 'quick') return withPath(environment, [linkPrograms()])
  // `.ci/install` records where its programs are, so that a failure also repeats outside `.ci/run`.
  const files = ['tools.env', 'tools-ecosystem.env'].map((name) => join(project, '.cache', name)).filter(existsSync)
  const file = suite === 'ecosystem' ? files.at(-1) : files[0]
  const { TOOLS_PATH, ...tools } = file === undefined ? {} : parseEnv(readFileSync(file, 'utf8'))
  return withPath({ ...tools, ...environment }, [TOOLS_PATH, environment.PATH].filter(Boolean))
}

/** Scripts and npm must find the version of Node.js that runs the tests. */
function withPath (variables, folders) {
  return { ...variables, TEST_NODE: tunedNode(), PATH: [dirname(tunedNode()), ...folders].join(delimiter) }
}

/** Returns a folder that contains only `posixPrograms`. */
function linkPrograms () {
  const folder = join(output, 'bin')
  if (existsSync(folder)) return folder
  mkdirSync(folder)
  for (const name of posixPrograms) {
    const path = process.env.PATH.split(delimiter).map((each) => join(each, name)).find(existsSync)
    if (path !== undefined) symlinkSync(path, join(folder, name))
  }
  return folder
}
