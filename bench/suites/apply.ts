import { mkdir, writeFile } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { runProgram } from '../children.ts'
import { costOf } from '../measure/cost.ts'
import { describeMachine } from '../measure/machine.ts'
import { renderMarkdown, renderTable } from '../report/markdown.ts'
import { shown } from '../report/numbers.ts'
import { publish } from '../report/publish.ts'
import { startBuiltNode } from '../servers/changewell.ts'
import { withDataFolder, type SuiteOptions } from './setup.ts'

const services = 300
const environments = ['development', 'test', 'staging', 'production']
const keysPerFile = 25

const settings = 'tenant: acme\nshared: [config]\nschemas:\n  config:\n    timeout*: {type: integer, minimum: 1}\n'

/** Measures `changewell apply` with a folder of many services. */
export function apply (options: SuiteOptions): Promise<void> {
  const { dist } = options
  return withDataFolder(async (folder) => {
    const node = await startBuiltNode({ dist, dataDir: join(folder, 'node') })
    const config = join(folder, 'config')
    const changewell = (...args: string[]): Promise<string> => (
      runProgram([process.execPath, resolve(dist, 'app/bin.js'), ...args, '--url', `http://127.0.0.1:${node.port}`]))
    const rows: string[][] = []
    const measure = async (name: string, ...args: string[]): Promise<void> => {
      const { seconds, cpuSeconds } = await costOf(node.pid, () => changewell(...args))
      rows.push([name, shown(seconds), shown(cpuSeconds)])
    }
    // All keys together exceed one write.
    for (const environment of environments) {
      await writeServices(join(config, environment), 100)
      await changewell('apply', join(config, environment), `acme/${environment}`)
    }
    await writeFile(join(config, '_tenant.yaml'), settings)
    await writeFile(join(config, 'config.yaml'), 'timeoutMs: 250\n')
    await changewell('apply', config, 'acme')
    await measure('`apply --check` without differences', 'apply', config, 'acme', '--check')
    await writeFile(join(config, 'config.yaml'), 'timeoutMs: 500\n')
    await writeServices(join(config, 'production'), 200)
    await measure('`apply --dry-run` with a changed default and one changed key for each service', 'apply', config, 'acme', '--dry-run')
    await measure('`apply` of these changes', 'apply', config, 'acme')
    await measure('`export --tree` to a new folder', 'export', 'acme', join(folder, 'exported'), '--tree')
    await publish('apply', renderMarkdown({
      title: 'A folder with many services',
      introduction: [
        `Measured with \`npm run bench -- apply\`. ${services} services have a tenant and a YAML file in each of ${environments.length} ` +
        `environments, with ${shown(services * environments.length * keysPerFile)} keys in total. The times include the start of ` +
        'the command and the work of the node. Each number is a single measurement.',
        renderTable([['', 'time, s', 'CPU time, s'], ...rows]),
      ],
      machine: await describeMachine(folder),
      sections: [],
    }), options)
  })
}

async function writeServices (folder: string, timeoutMs: number): Promise<void> {
  for (let service = 0; service < services; service++) {
    const values = ['true', `https://service-${service}.example.com/api`, '\n  retries: 3\n  mode: fast']
    const lines = Array.from({ length: keysPerFile - 1 }, (_, at) => `setting${at}: ${values[at % values.length]}\n`)
    await mkdir(join(folder, `service-${service}`), { recursive: true })
    await writeFile(join(folder, `service-${service}`, 'config.yaml'), `timeoutReadMs: ${timeoutMs}\n${lines.join('')}`)
  }
}
