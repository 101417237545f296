import { spawn, type ChildProcess } from 'node:child_process'
import { generateKeyPairSync, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { createWriteStream, readFileSync, writeFileSync } from 'node:fs'
import { request, type Agent } from 'node:https'
import { join } from 'node:path'
import type { Test } from 'tap'
import { makeCertificate, type Certificate } from './certificate.ts'
import { waitFor } from './suite/wait-for.ts'
import { startEtcd } from '../support/etcd.ts'
import { freePort } from '../support/free-port.ts'
import { without } from '../support/requirements.ts'
import { tempDir } from '../support/temp-dir.ts'

/** The reason why tests with a kube-apiserver are skipped, or false. In CI, these tests fail instead. */
export const withoutKubeApiserver = without('kube-apiserver', 'etcd')

/**
 * A real kube-apiserver with etcd on loopback addresses. Uses RBAC and bound tokens, and rejects anonymous calls. Runs
 * the programs kube-apiserver and etcd from the PATH.
 */
export class KubeApiserver {
  readonly certificate: Certificate
  /** Token with all permissions. */
  readonly adminToken = randomBytes(16).toString('hex')
  readonly port: number
  /** By default, each call has its own connection, because a restart breaks all connections. */
  agent: Agent | false = false
  readonly #directory: string
  readonly #etcd: { url: string, child: ChildProcess }
  readonly #extra: readonly string[]
  #child: ChildProcess | null = null

  private constructor (
    directory: string, etcd: { url: string, child: ChildProcess }, port: number, extra: readonly string[]
  ) {
    this.#directory = directory
    this.#etcd = etcd
    this.#extra = extra
    this.port = port
    this.certificate = makeCertificate(directory)
    writeFileSync(join(directory, 'tokens.csv'), `${this.adminToken},admin,admin,system:masters\n`)
    const { privateKey, publicKey } = generateKeyPairSync('rsa', { modulusLength: 2048 })
    writeFileSync(join(directory, 'accounts.key'), privateKey.export({ type: 'pkcs1', format: 'pem' }))
    writeFileSync(join(directory, 'accounts.pub'), publicKey.export({ type: 'spki', format: 'pem' }))
  }

  /** Runs the API server until the test ends. */
  static async open (t: Pick<Test, 'teardown'>, extra: readonly string[] = []): Promise<KubeApiserver> {
    const path = tempDir(t)
    const etcd = await startEtcd(path)
    const server = new KubeApiserver(path, etcd, await freePort(), extra)
    // Stops the API server before etcd, because the API server takes longer to exit without etcd.
    t.teardown(async () => {
      await server.kill()
      await kill(etcd.child)
    })
    await server.start()
    return server
  }

  /** Starts the server. A restarted server keeps its port. */
  async start (): Promise<void> {
    const { certPath, keyPath } = this.certificate
    const file = (name: string): string => join(this.#directory, name)
    const child = spawn('kube-apiserver', [
      `--etcd-servers=${this.#etcd.url}`,
      '--bind-address=127.0.0.1', '--advertise-address=127.0.0.1', `--secure-port=${this.port}`,
      `--tls-cert-file=${certPath}`, `--tls-private-key-file=${keyPath}`, `--client-ca-file=${certPath}`,
      `--token-auth-file=${file('tokens.csv')}`, '--authorization-mode=RBAC', '--anonymous-auth=false',
      '--service-account-issuer=https://kubernetes.default.svc', `--service-account-key-file=${file('accounts.pub')}`,
      `--service-account-signing-key-file=${file('accounts.key')}`, '--service-cluster-ip-range=10.96.0.0/16',
      // The ServiceAccount plugin requires a default service account, which no controller creates here.
      '--disable-admission-plugins=ServiceAccount',
      ...this.#extra,
    ], { stdio: ['ignore', 'ignore', 'pipe'], env: { HOME: this.#directory, PATH: process.env.PATH } })
    child.stderr!.pipe(createWriteStream(file('apiserver.log'), { flags: 'a' }))
    this.#child = child
    await waitFor(async () => {
      if (child.exitCode !== null) throw new Error(`kube-apiserver exited: ${this.log}`)
      const { status } = await call(this, 'GET', '/readyz').catch(() => ({ status: 0 }))
      return status === 200
    }, 'kube-apiserver to be ready')
  }

  /** Stops abruptly and keeps the stored objects. */
  async kill (): Promise<void> {
    if (this.#child !== null) await kill(this.#child)
    this.#child = null
  }

  /** The last 2000 characters of the server's log. */
  get log (): string {
    return readFileSync(join(this.#directory, 'apiserver.log'), 'utf8').slice(-2000)
  }
}

export interface ApiResponse {
  status: number
  body: any
}

/** Calls the API server as an administrator. Bypasses the fault proxies. */
export async function call (
  server: KubeApiserver, method: string, path: string, body?: unknown, contentType = 'application/json'
): Promise<ApiResponse> {
  const text = body === undefined ? '' : JSON.stringify(body)
  return await new Promise((resolve, reject) => {
    const outgoing = request({
      host: '127.0.0.1',
      port: server.port,
      ca: server.certificate.cert,
      agent: server.agent,
      method,
      path,
      headers: {
        authorization: `Bearer ${server.adminToken}`,
        ...(body === undefined ? {} : { 'content-type': contentType, 'content-length': Buffer.byteLength(text) }),
      },
    }, (response) => {
      let responseText = ''
      response.setEncoding('utf8').on('data', (part: string) => { responseText += part })
      response.on('end', () => {
        let parsed: unknown = responseText
        try {
          parsed = JSON.parse(responseText)
        } catch {}
        resolve({ status: response.statusCode!, body: parsed })
      })
      response.on('error', reject)
    })
    outgoing.on('error', reject)
    outgoing.end(text)
  })
}

/** Like `call`, but rejects on an error status. Resolves to the body of the response. */
export async function expectCall (...[server, method, path, body, contentType]: Parameters<typeof call>): Promise<ApiResponse['body']> {
  const response = await call(server, method, path, body, contentType)
  if (response.status >= 300) throw new Error(`${method} ${path} returned ${response.status}: ${JSON.stringify(response.body)}`)
  return response.body
}

async function kill (child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return
  const exited = once(child, 'exit')
  child.kill('SIGKILL')
  await exited
}
