import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { Endpoints, IssuerError } from './endpoints.ts'
import type { IssuerSettings } from './settings.ts'

export const podIssuerName = 'kubernetes'

export const podIssuerSetting = 'CHANGEWELL_AUTH_SERVICE_ACCOUNTS'

/** The node has the setting, but does not run in a pod with a service account. */
class PodIssuerError extends Error {
  readonly code = 'POD_ISSUER'

  constructor (reason: string) {
    super(`${podIssuerSetting} is true, but ${reason}`)
  }
}

/** The Kubernetes in which this node runs, as the issuer of the tokens of its pods. It is not replicated. */
export class PodIssuer {
  readonly settings: IssuerSettings
  readonly #directory: string

  private constructor (url: string, apiServer: string, directory: string) {
    const keysUrl = `${apiServer}/openid/v1/jwks`
    this.settings = { url, keysUrl, audience: 'changewell', nameClaim: 'sub', groupsClaim: 'groups', tokenDaysMax: 0 }
    this.#directory = directory
  }

  /**
   * Takes the URL of the issuer from the token of this pod, so that a node starts while the API server is down.
   *
   * @param apiServer URL of the API server, or null outside of a pod
   * @param directory contains the files `token` and `ca.crt`
   * @throws PodIssuerError
   */
  static async open (apiServer: string | null, directory: string): Promise<PodIssuer> {
    if (apiServer === null) {
      throw new PodIssuerError('this process does not run in a pod: KUBERNETES_SERVICE_HOST is not set. ' +
        'Remove the setting, and add the issuer with: changewell issuers set')
    }
    const { keysToken } = await readCredentials(directory).catch(({ message }: IssuerError) => {
      throw new PodIssuerError(`${message}. Mount the service account token in the pod ` +
        '(automountServiceAccountToken), or set CHANGEWELL_KUBERNETES_SERVICE_ACCOUNT_DIR to its directory.')
    })
    const url = await issuerOf(keysToken)
    if (url !== null) return new PodIssuer(url, apiServer, directory)
    throw new PodIssuerError(`${join(directory, 'token')} contains no JWT with an issuer. ` +
      'Check CHANGEWELL_KUBERNETES_SERVICE_ACCOUNT_DIR.')
  }

  /**
   * Reads the key set from the API server. The URL of the issuer can be another host, which must not get the token of
   * this pod. Reads the files each time, because the kubelet replaces them.
   *
   * @throws IssuerError
   */
  async keys (closed: AbortSignal): Promise<unknown[]> {
    return new Endpoints({ ...this.settings, ...await readCredentials(this.#directory) }, closed).keys()
  }
}

async function readCredentials (directory: string): Promise<{ keysToken: string, ca: string }> {
  const read = async (path: string): Promise<string> => {
    const text = await readFile(path, 'utf8').catch(({ code }: NodeJS.ErrnoException) => {
      throw new IssuerError(`the file ${path} cannot be read (${code})`)
    })
    // With an empty CA, Node.js would trust its own CAs.
    if (text.trim() === '') throw new IssuerError(`the file ${path} is empty`)
    return text.trim()
  }
  return { keysToken: await read(join(directory, 'token')), ca: await read(join(directory, 'ca.crt')) }
}

async function issuerOf (token: string): Promise<string | null> {
  const { decodeJwt } = await import('jose')
  try {
    return decodeJwt(token).iss ?? null
  } catch {
    return null
  }
}
