import { mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { project } from '../../support/project.ts'
import { attempt, helm, run, until, type Outcome } from './commands.ts'
import { Namespace, type Pod } from './namespace.ts'
import { send } from './send.ts'

export const chart = join(project, 'deploy/helm/changewell')

/** Values of the chart, as for `--set`: `{ 'backup.enabled': true }` */
export type Values = Record<string, string | number | boolean>

/** All pods must fit on one small machine. */
export const oneMachine: Values = { antiAffinity: 'soft', 'resources.requests.cpu': '100m' }

/** The Helm release `changewell` in a namespace. */
export class Installation extends Namespace {
  /** The address of the Service. */
  readonly url = `http://changewell.${this.name}.svc:9000`
  /** The working directory of `changewell`, which contains `certs`. */
  readonly folder = mkdtempSync(join(tmpdir(), 'installation-'))
  /** The credential of all requests and commands. */
  token: string | undefined

  /** Creates the namespace and the certificates, installs the chart, and waits for its pods. */
  static async install (namespace: string, values: Values = {}, helmOptions: string[] = []): Promise<Installation> {
    await Namespace.create(namespace)
    const installation = new Installation(namespace)
    await installation.changewell('certs', 'init')
    await installation.issuePeerCertificate()
    await helm('install', 'changewell', chart, '--namespace', namespace, ...setOptions({ ...oneMachine, ...values }), ...helmOptions)
    await installation.ready()
    return installation
  }

  /** Changes values of the release. It does not wait for the pods. */
  upgrade (values: Values): Promise<string> {
    return helm('upgrade', 'changewell', chart, '--namespace', this.name, '--reuse-values', ...setOptions(values))
  }

  /** Waits until all pods are up to date and ready, and the Service responds. */
  async ready (): Promise<void> {
    await this.settled('statefulset/changewell')
    await until(() => send(`${this.url}/readyz`).then(() => true, () => false), 'the Service to respond')
  }

  /** Writes a new certificate to `certs/peer.pem` and to the Secret. */
  async issuePeerCertificate (): Promise<void> {
    await this.changewell('certs', 'peer', '--force')
    const files = Object.entries({ 'tls.crt': 'peer.pem', 'tls.key': 'peer.key', 'ca.crt': 'cluster-ca.pem' })
      .map(([key, file]) => `--from-file=${key}=${join(this.folder, 'certs', file)}`)
    await this.apply(await this.kubectl('create', 'secret', 'generic', 'changewell-peer-tls', ...files, '--dry-run=client', '--output=yaml'))
  }

  async enableAuthentication (): Promise<void> {
    this.token = await this.changewell('auth', 'enable')
  }

  /** Runs the command against the Service, and returns its output. Rejects if it fails. */
  changewell (...args: string[]): Promise<string> {
    return run('changewell', args, this.commandOptions)
  }

  /** Runs a command that may fail. */
  tryChangewell (...args: string[]): Promise<Outcome> {
    return attempt('changewell', args, this.commandOptions)
  }

  get commandOptions (): { cwd: string, env: NodeJS.ProcessEnv } {
    return { cwd: this.folder, env: { CHANGEWELL_URL: this.url, CHANGEWELL_TOKEN: this.token } }
  }

  /** Sends one request to the Service, and returns its JSON. Rejects unless it succeeds. */
  async request<Result = any> (method: string, path: string, body?: unknown): Promise<Result> {
    const text = await send(this.url + path, { method, body, token: this.token })
    return text === '' ? undefined as Result : JSON.parse(text)
  }

  /** Returns the pods of the StatefulSet. */
  nodes (): Promise<Pod[]> {
    return this.pods('statefulset.kubernetes.io/pod-name')
  }
}

function setOptions (values: Values): string[] {
  return Object.entries(values).map(([name, value]) => `--set=${name}=${value}`)
}
