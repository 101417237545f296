import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseAllDocuments } from 'yaml'
import { project } from '../../support/project.ts'
import { until } from './commands.ts'
import { Installation } from './installation.ts'
import { Namespace } from './namespace.ts'
import { send } from './send.ts'

export const tenant = 'acme/production'
export const collection = `${tenant}/env`
export const webUrl = 'http://web.shop.svc:8080/'

/** The Deployment of `deploy/delivery/run-deployment.yaml`, with `web-server.mjs` as its program. */
export class Web extends Namespace {
  readonly store: Installation

  private constructor (store: Installation) {
    super('shop')
    this.store = store
  }

  /** Installs Changewell with authentication, and waits until three pods run with the greeting "hello". */
  static async install (): Promise<Web> {
    const store = await Installation.install('config', { 'auth.serviceAccounts.enabled': true })
    await store.enableAuthentication()
    for (const name of ['acme', tenant]) await store.changewell('tenants', 'create', name)
    await store.changewell('collections', 'create', collection)
    await store.changewell('put', '--text', collection, 'GREETING', 'hello')
    await store.changewell('rules', 'set', 'user:kubernetes:system:serviceaccount:shop:web', '--read', tenant)

    const web = new Web(store)
    await Namespace.create(web.name)
    await web.apply(...manifests())
    await web.untilAllGreet('hello')
    return web
  }

  /** Returns the response of each pod by its name. A pod without a good response is missing. */
  async greetings (): Promise<Map<string, string>> {
    const greetings = new Map<string, string>()
    for (const { metadata, status } of await this.pods()) {
      if (status.podIP !== undefined) await send(`http://${status.podIP}:8080`).then((text) => greetings.set(metadata.name, text), () => {})
    }
    return greetings
  }

  /** Waits until all pods are ready, respond with this text, and have reported that to Changewell. */
  async untilAllGreet (greeting: string): Promise<void> {
    await this.settled('deployment/web')
    await until(async () => {
      const { length } = await this.pods()
      const greeters = [...(await this.greetings()).values()].filter((text) => text === greeting)
      return greeters.length === length && (await this.store.changewell('consumers', tenant)).match(/\bcurrent\b/g)?.length === length
    }, `all pods to run with the greeting "${greeting}"`)
  }

  async scale (replicas: number): Promise<void> {
    await this.kubectl('scale', 'deployment/web', `--replicas=${replicas}`)
  }
}

function manifests (): object[] {
  const read = (path: string) => readFileSync(join(project, path), 'utf8')
  const objects = parseAllDocuments(read('deploy/delivery/run-deployment.yaml')).map((document) => document.toJS())
  const find = (wanted: string) => objects.find(({ kind }) => kind === wanted)
  find('ConfigMap').data['server.mjs'] = read('test/kubelet/support/web-server.mjs')
  const [container] = find('Deployment').spec.template.spec.containers
  container.resources = { requests: { cpu: '100m', memory: '100Mi' }, limits: { memory: '400Mi' } }
  return objects
}
