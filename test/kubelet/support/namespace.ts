import type { V1Pod } from '@kubernetes/client-node'
import { kubectl, run, until } from './commands.ts'

export type Pod = V1Pod & { metadata: { name: string, uid: string }, status: object }

/** A namespace of Kubernetes. The harness deletes it before the next scenario. */
export class Namespace {
  readonly name: string

  constructor (name: string) {
    this.name = name
  }

  static async create (name: string): Promise<Namespace> {
    await kubectl('create', 'namespace', name)
    return new Namespace(name)
  }

  kubectl (...args: string[]): Promise<string> {
    return kubectl('--namespace', this.name, ...args)
  }

  /** Applies manifests, which are YAML texts or objects. */
  async apply (...manifests: Array<string | object>): Promise<void> {
    const documents = manifests.map((each) => typeof each === 'string' ? each : JSON.stringify(each))
    await run('kubectl', ['--namespace', this.name, 'apply', '--filename=-'], { input: documents.map((each) => `---\n${each}\n`).join('') })
  }

  /** Returns the result of `kubectl get` as JSON. */
  async get<Result = any> (...args: string[]): Promise<Result> {
    return JSON.parse(await this.kubectl('get', ...args, '--output=json'))
  }

  /** @param selector labels, such as `app=web` */
  async pods (selector = ''): Promise<Pod[]> {
    return (await this.get('pods', `--selector=${selector}`)).items
  }

  /**
   * Waits until a workload has only the pods of its newest version, and all of them are ready.
   * @param workload such as `deployment/web` or `statefulset/changewell`
   */
  async settled (workload: string): Promise<void> {
    await until(async () => {
      const { metadata, spec, status } = await this.get(workload)
      if (status.observedGeneration !== metadata.generation) return false
      if ((status.updatedReplicas ?? 0) !== spec.replicas) return false
      const pods = await this.pods(Object.entries(spec.selector.matchLabels).map((label) => label.join('=')).join())
      return pods.length === spec.replicas && pods.every(isReady)
    }, `the pods of ${workload} in ${this.name} to be ready`)
  }
}

export function isReady ({ metadata, status }: Pod): boolean {
  const hasCondition = status.conditions?.some(({ type, status }) => type === 'Ready' && status === 'True') ?? false
  return hasCondition && metadata.deletionTimestamp === undefined
}

export function restartsOf ({ status }: Pod): number {
  return (status.containerStatuses ?? []).reduce((sum, { restartCount }) => sum + restartCount, 0)
}

/** Returns the names of all namespaces except those of Kubernetes itself. */
export async function scenarioNamespaces (): Promise<string[]> {
  const names = await kubectl('get', 'namespaces', '--output=jsonpath={.items[*].metadata.name}')
  return names.split(' ').filter((name) => name !== 'default' && !name.startsWith('kube-'))
}
