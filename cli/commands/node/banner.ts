import { resolve } from 'node:path'
import type { Config } from '../../../app/config.ts'
import { version } from '../../../app/version.ts'

export interface BannerOptions {
  /** URL of the listener for clients. */
  url: string
  /** Host name from the server certificate, if the certificate does not cover the address in `url`. */
  certificateName: string | null
  /** URLs of further listeners, by label. */
  listeners: Record<string, string>
  config: Config
}

/** Text for a terminal: the addresses of the node and two requests to paste. */
export function banner ({ url, certificateName, listeners, config }: BannerOptions): string {
  const { hostname, port } = new URL(url)
  const curl = curlCommand(config, certificateName === null ? null : `${certificateName}:${port}:${hostname}`)
  const target = certificateName === null ? url : `https://${certificateName}:${port}`
  const rows = {
    URL: url,
    ...listeners,
    Data: resolve(config.dataDir),
    Docs: config.console ? `${url}/docs/` : `${url}/documentation`,
    // This request works on an empty node, because a change without a key needs no tenant.
    Write: `${curl} -H 'content-type: application/json' -d '{"data":"hello"}' ${target}/changes`,
    Feed: `${curl} ${target}/changes`,
  }
  const width = Math.max(...Object.keys(rows).map((label) => label.length)) + 3
  const lines = Object.entries(rows).map(([label, value]) => `${`${label}:`.padEnd(width)}${value}\n`)
  return `Changewell ${version}\n\n${lines.join('')}\n`
}

/** Words in capitals are placeholders for the credentials of the caller. */
function curlCommand ({ tlsCert, clientAuth, authHtpasswd, authTokens }: Config, resolveTo: string | null): string {
  return [
    'curl',
    // curl also accepts the server's own certificate as a trust anchor.
    ...tlsCert === '' ? [] : [`--cacert ${resolve(tlsCert)}`],
    ...resolveTo === null ? [] : [`--resolve ${resolveTo}`],
    ...clientAuth === 'required' ? ['--cert CLIENT.pem --key CLIENT.key'] : [],
    ...authHtpasswd !== '' ? ['--user NAME'] : authTokens !== '' ? ['-H "authorization: Bearer TOKEN"'] : [],
  ].join(' ')
}
