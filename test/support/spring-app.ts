import { execFile } from 'node:child_process'
import { writeFile } from 'node:fs/promises'
import { delimiter, join } from 'node:path'
import { promisify } from 'node:util'
import type { Test } from 'tap'
import { codeOf } from '../docs/code.ts'
import { springConsulJars } from '../prepare/maven.ts'
import { startInBackground } from './background.ts'
import { freePort } from './free-port.ts'
import { project } from './project.ts'
import { tempDir } from './temp-dir.ts'

/** The Spring Boot application in this page. Requires `springConsulJars` and `javac`. */
const page = 'docs/operating/consul-api.md'

export interface SpringValues {
  /** Number of refreshes since the start. */
  refreshes: number
  /** `@Value`: the required key `config/shop/checkout.timeout` or `config/application/checkout.timeout`. */
  timeout: number
  /** `@ConfigurationProperties`: the key `shop.currency` below the same prefixes. */
  currency: string
}

export interface SpringApp {
  /** Responds with `SpringValues`. */
  url: string
  values: () => Promise<SpringValues>
  /** Resolves to the first values that meet the condition. */
  waitFor: (condition: (values: SpringValues) => boolean, what: string) => Promise<SpringValues>
}

/** Compiles the application, and returns its folder. */
export async function buildSpringApp (t: Test): Promise<string> {
  const folder = tempDir(t)
  await writeFile(join(folder, 'Beans.java'), await codeOf(page, 'java'))
  const sources = ['Beans.java', join(project, 'test/support/spring-app/Main.java')]
  const options = ['-J-XX:TieredStopAtLevel=1', '-proc:none', '-parameters', '-d', '.', '-cp', classPathOf(folder)]
  await promisify(execFile)('javac', [...options, ...sources], { cwd: folder })
  return folder
}

/** Starts the application against the Consul API of a node, and waits until it responds. It ends with the test. */
export async function startSpringApp (t: Test, folder: string, nodeUrl: string, token = ''): Promise<SpringApp> {
  const cwd = tempDir(t)
  const properties = (await codeOf(page, 'properties')).replace('localhost:9000', new URL(nodeUrl).host)
  const more = `spring.cloud.consul.config.acl-token=${token}\nspring.cloud.consul.config.watch.delay=50\n`
  await writeFile(join(cwd, 'application.properties'), properties + more)
  const port = await freePort()
  const args = ['-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-cp', classPathOf(folder), 'example.Main', String(port)]
  const java = startInBackground(t, 'java', args, { cwd })
  const url = `http://127.0.0.1:${port}`
  const values = async (): Promise<SpringValues> => await (await fetch(url)).json() as SpringValues
  const waitFor: SpringApp['waitFor'] = async (condition, what) => {
    let found: SpringValues | undefined
    await java.waitFor(() => values().then((current) => condition(found = current), () => false), what)
    return found!
  }
  await waitFor(() => true, 'the Spring application to start')
  return { url, values, waitFor }
}

function classPathOf (folder: string): string {
  return [folder, springConsulJars.path('*')].join(delimiter)
}
