import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { buildSync } from 'esbuild'
import { buildOnce, bundleOptions, filesIn } from '../../test/support/build.ts'
import { project } from '../../test/support/project.ts'
import { without } from '../../test/support/requirements.ts'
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
  /** The library has no writes, leases or locks. */
  onlyReads?: true
}

/** All client libraries. A new library needs only an entry in this list. */
export const languages: Language[] = [
  { name: 'Node', command: nodeAdapter, missing: false },
  { name: 'Java', command: javaAdapter, missing: withoutJdk },
  { name: 'Go', command: goAdapter, missing: without('go', 'gcc'), onlyReads: true },
  { name: 'Python', command: pythonAdapter, missing: without('python3'), onlyReads: true },
]

export const writingLanguages = languages.filter(({ onlyReads }) => !onlyReads)

/** A data race ends the adapter, and so fails the case. The race detector needs a C compiler. */
function goAdapter (network: Network): string[] {
  const directory = buildOnce(filesIn('clients/go').filter((path) => path.endsWith('.go')), (output) => {
    execFileSync('go', ['build', '-race', '-buildvcs=false', '-o', output, './internal/adapter'], {
      cwd: join(project, 'clients/go'), env: { ...process.env, CGO_ENABLED: '1', CC: 'gcc' },
    })
  })
  return ['env', 'GORACE=halt_on_error=1 atexit_sleep_ms=0', join(directory, 'adapter'), ...optionsOf(network)]
}

/** With `-S`, Python finds only its standard library. */
function pythonAdapter (network: Network): string[] {
  return ['env', 'PYTHONPATH=clients/python', 'python3', '-S', 'clients/python/contract/adapter.py', ...optionsOf(network)]
}

function optionsOf (network: Network): string[] {
  return Object.entries(network).map(([name, value]) => `--${name}=${value}`)
}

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
  return [process.execPath, join(directory, 'adapter.js'), ...optionsOf(network)]
}
