import { join } from 'node:path'
import { buildSync } from 'esbuild'
import { buildOnce, bundleOptions, filesIn } from '../../test/support/build.ts'
import { project } from '../../test/support/project.ts'
import { javaClasspath, withoutJdk } from './java-classes.ts'

export interface Language {
  name: string
  /** Returns the command that starts the adapter in the root directory of the project. */
  command: () => string[]
  /** The reason why this machine cannot run the adapter, or false if there is none. */
  missing: string | false
}

/** All client libraries. A new library needs only an entry in this list. */
export const languages: Language[] = [
  { name: 'Node', command: () => [process.execPath, nodeAdapter()], missing: false },
  { name: 'Java', command: javaAdapter, missing: withoutJdk },
]

/** `clients/java/test/native-image.sh` sets `JAVA_ADAPTER` to the path of a native image. */
function javaAdapter (): string[] {
  if (process.env.JAVA_ADAPTER !== undefined) return [process.env.JAVA_ADAPTER]
  // These options reduce the CPU time of a short process.
  return ['java', '-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-cp', javaClasspath(), 'io.changewell.client.contract.Adapter']
}

/** Bundles the adapter, because starting it from TypeScript takes several times longer. */
function nodeAdapter (): string {
  const directory = buildOnce([...filesIn('clients/node/contract'), ...filesIn('clients/node/src')], (outdir) => {
    buildSync({ ...bundleOptions, absWorkingDir: project, entryPoints: ['clients/node/contract/adapter.ts'], outdir })
  })
  return join(directory, 'adapter.js')
}
