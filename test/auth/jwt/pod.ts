import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import type { Config } from '../../../app/config.ts'
import { authority, leaf } from '../../support/certificates.ts'
import { startIssuer, type TestIssuer } from '../../support/issuer.ts'
import { tempDir } from '../../support/temp-dir.ts'

export interface TestPodIssuer {
  apiServer: TestIssuer
  /** The claim `iss`. */
  url: string
  /** The service account directory of the node. */
  directory: string
  config: Partial<Config>
  /** The settings for a node in another process. */
  variables: Record<string, string>
  /** Returns a token of the ServiceAccount `web` in the namespace `shop`. */
  sign: (claims?: Record<string, unknown>) => Promise<string>
}

/** Starts a small API server that serves its keys, and sets the variables with which this process finds it. */
export async function startPodIssuer (t: Test, url = 'https://pods.invalid'): Promise<TestPodIssuer> {
  const ca = authority()
  const apiServer = await startIssuer(t, leaf(ca))
  const directory = tempDir(t)
  apiServer.respond = (request, response) => {
    if (request.url !== '/openid/v1/jwks') response.writeHead(404).end()
    else response.end(JSON.stringify({ keys: apiServer.keys.map(({ jwk }) => jwk) }))
  }
  const sign: TestPodIssuer['sign'] = (claims) => apiServer.sign({
    iss: url, sub: 'system:serviceaccount:shop:web', 'kubernetes.io': { namespace: 'shop' }, ...claims,
  })
  writeFileSync(join(directory, 'ca.crt'), ca.certificate)
  writeFileSync(join(directory, 'token'), await sign({ aud: url, sub: 'system:serviceaccount:config:changewell' }))
  const address = { KUBERNETES_SERVICE_HOST: '127.0.0.1', KUBERNETES_SERVICE_PORT: new URL(apiServer.url).port }
  Object.assign(process.env, address)
  return {
    apiServer,
    url,
    directory,
    sign,
    config: { authServiceAccounts: true, kubernetesServiceAccountDir: directory },
    variables: { ...address, CHANGEWELL_AUTH_SERVICE_ACCOUNTS: 'true', CHANGEWELL_KUBERNETES_SERVICE_ACCOUNT_DIR: directory },
  }
}
