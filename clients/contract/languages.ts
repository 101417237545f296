import { join } from 'node:path'
import { buildSync } from 'esbuild'
import { buildOnce, bundleOptions, filesIn } from '../../test/support/build.ts'
import { project } from '../../test/support/project.ts'
import { javaClasspath, withoutJdk } from './java-classes.ts'

/** Settings for a whole adapter process. */
export interface Network {
  /** Path of a file like `/etc/hosts` with IPv4 addresses. The adapter then knows no other host names. */
  hosts?: string
  /** URL of an HTTP proxy for all requests. */
  proxy?: string
}

export interface Language {
  name: string
  /** Returns the command that starts the adapter in the root directory of the project. */
  command: (network: Network) => string[]
  /** The reason why this machine cannot run the adapter, or false if there is none. */
  missing: string | false
}

/** All client libraries. A new library needs only an entry in this list. */
export const languages: Language[] = [
  { name: 'Node', command: nodeAdapter, missing: false },
  { name: 'Java', command: javaAdapter, missing: withoutJdk },
]

/** `clients/java/test/native-image.sh` sets `JAVA_ADAPTER` to the path of a native image. */
function javaAdapter ({ hosts, proxy }: Network): string[] {
  const properties = hosts === undefined ? [] : [`-Djdk.net.hosts.file=${hosts}`]
  if (proxy !== undefined) {
    const { hostname, port } = new URL(proxy)
    for (const scheme of ['http', 'https']) properties.push(`-D${scheme}.proxyHost=${hostname}`, `-D${scheme}.proxyPort=${port}`)
  }
  if (process.env.JAVA_ADAPTER !== undefined) return [process.env.JAVA_ADAPTER, ...properties]
  // These options reduce the CPU time of a short process.
  const options = ['-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC']
  return ['java', ...options, ...properties, '-cp', javaClasspath(), 'io.changewell.client.contract.Adapter']
}

/** Bundles the adapter, because starting it from TypeScript takes several times longer. */
function nodeAdapter (network: Network): string[] {
  const directory = buildOnce([...filesIn('clients/node/contract'), ...filesIn('clients/node/src')], (outdir) => {
    buildSync({ ...bundleOptions, absWorkingDir: project, entryPoints: ['clients/node/contract/adapter.ts'], outdir })
  })
  const options = Object.entries(network).map(([name, value]) => `--${name}=${value}`)
  return [process.execPath, join(directory, 'adapter.js'), ...options]
}
