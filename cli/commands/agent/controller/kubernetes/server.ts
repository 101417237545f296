/* Finds the API server, and the credentials for it. */
import { existsSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { Agent, type RequestOptions } from 'node:https'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { env } from 'node:process'
import { kubernetesApiServer, serviceAccountDirectory } from '../../../../../app/config.ts'
import { tokenReader } from '../../../../../clients/node/src/token-file.ts'
import { ExplainedError } from '../../../../../lib/explained-error.ts'

export interface Server {
  url: string
  /** That of the pod, or of the kubeconfig. */
  namespace: string | undefined
  /** Adds the present credentials and an agent to the options of a request. */
  authorize: (options: RequestOptions) => Promise<void>
}

/** Uses `KUBECONFIG`, `~/.kube/config` or the ServiceAccount of the pod, in this order. */
export function findServer (): Promise<Server> {
  const [url, folder] = [kubernetesApiServer(), serviceAccountDirectory()]
  const hasKubeconfig = Boolean(env.KUBECONFIG) || existsSync(join(homedir(), '.kube', 'config'))
  const isPod = url !== null && existsSync(join(folder, 'token'))
  return isPod && !hasKubeconfig ? serverOfPod(url, folder) : serverOfKubeconfig()
}

/**
 * The library would add 20 MiB of memory to read three files. See
 * https://kubernetes.io/docs/tasks/run-application/access-api-from-pod/
 */
async function serverOfPod (url: string, folder: string): Promise<Server> {
  const agent = new Agent({ keepAlive: true })
  const readToken = tokenReader(join(folder, 'token'))
  const read = (name: string): Promise<string> => readFile(join(folder, name), 'utf8')
  return {
    url,
    namespace: await read('namespace').catch(() => undefined),
    // The kubelet replaces both files.
    async authorize (options) {
      options.headers = { ...options.headers, authorization: `Bearer ${await readToken()}` }
      options.ca = await read('ca.crt')
      options.agent = agent
    },
  }
}

async function serverOfKubeconfig (): Promise<Server> {
  const { KubeConfig } = await import('../../../../../lib/kubernetes-client.ts')
  const config = new KubeConfig()
  try {
    config.loadFromDefault()
  } catch (error) {
    throw new ExplainedError(`cannot read the kubeconfig: ${(error as Error).message}`)
  }
  const cluster = config.getCurrentCluster()
  if (cluster?.server.startsWith('https:') !== true) {
    throw new ExplainedError('found no Kubernetes cluster with HTTPS. Run the controller in a ' +
      'pod, or set KUBECONFIG.')
  }
  const agent = new Agent({ keepAlive: true })
  return {
    url: cluster.server.replace(/\/$/, ''),
    namespace: config.getContextObject(config.getCurrentContext())?.namespace,
    async authorize (options) {
      await config.applyToHTTPSOptions(options)
      // The agent of the library would make a handshake for each request.
      if (cluster.proxyUrl === undefined) options.agent = agent
    },
  }
}
