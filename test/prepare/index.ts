/* Entry point of `npm run test:prepare`. Downloads and builds what tests need, unless it is already in `.cache`. */
import { languages } from '../../clients/contract/languages.ts'
import { program } from '../support/build.ts'
import { actuatorJars } from './actuator.ts'
import { consulPrograms, goFlagd, goLibraries } from './go.ts'
import { instrumentedGo, instrumentedNode, instrumentedPython, instrumentedSpring } from './instrumented.ts'
import { mavenRepository, micronautJars, nimbusJars, springBootJars, springConsulJars } from './maven.ts'
import { commonJsTools, fastifyPlugins, nodeFlagd, nodeFrameworks, schemaLibraries } from './npm.ts'
import type { Preparation } from './preparation.ts'
import { pythonFlagd } from './python.ts'
import { previousBuild, version1Build, version2Build, version3Build, version4Build } from './releases.ts'

/** The lists run in parallel. Each tool has one list, because Maven does not lock its cache. */
const ecosystem = [
  [previousBuild, version4Build, version3Build, version2Build, version1Build, nodeFrameworks, nodeFlagd, commonJsTools,
    fastifyPlugins, schemaLibraries, pythonFlagd, instrumentedNode, instrumentedPython],
  [nimbusJars, springConsulJars, micronautJars, mavenRepository, ...Object.values(springBootJars),
    ...Object.values(actuatorJars), instrumentedSpring],
  [goLibraries, consulPrograms, goFlagd, instrumentedGo],
]

const argument = process.argv.slice(2).join(' ')
if (argument !== '' && argument !== 'ecosystem') {
  process.stderr.write('Usage: npm run test:prepare [ecosystem]\n')
  process.exit(2)
}

await Promise.all((argument === 'ecosystem' ? ecosystem : [[previousBuild]]).map(prepare))

// Compiles the program and the adapters. Otherwise, several test files would do that at the same time.
program()
for (const { missing, command } of languages) {
  if (!missing) command({})
}

/** Continues after a failure, so that a missing tool affects only its own tests. */
async function prepare (preparations: Preparation[]): Promise<void> {
  for (const preparation of preparations) {
    if (preparation.isComplete) continue
    const start = performance.now()
    try {
      await preparation.create()
      process.stdout.write(`prepared ${preparation.name} (${Math.round((performance.now() - start) / 1000)} s)\n`)
    } catch (error) {
      process.stderr.write(`cannot prepare ${preparation.name}: ${(error as Error).message}\n`)
      process.exitCode = 1
    }
  }
}
