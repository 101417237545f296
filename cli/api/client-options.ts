import type { ConnectionOptions } from '../../clients/node/src/http.ts'
import { assertPem } from '../../clients/node/src/pem.ts'
import { changingToken, checkUrls } from './call.ts'
import { endpointOf } from './connection.ts'

/** Returns the URLs and the credentials of this command as options for the client library. */
export async function clientOptionsOf (urls: string): Promise<ConnectionOptions> {
  const changing = await changingToken(urls)
  const all = urls.split(',').map((url) => new URL(url.trim()))
  const { authorization = '', certificates } = await endpointOf(urls.split(',')[0]!.trim(), false)
  const [scheme, secret = ''] = authorization.split(' ')
  // The client library takes a password only as a part of the URL.
  const [, user = '', password = ''] = /^(.*?):(.*)$/s.exec(scheme === 'Basic' ? Buffer.from(secret, 'base64').toString() : '') ?? []
  const credentials = { username: encodeURIComponent(user), password: encodeURIComponent(password) }
  for (const url of all) Object.assign(url, credentials)
  const token = changing ?? (scheme === 'Bearer' ? secret : undefined)
  const options: ConnectionOptions = { url: all.map(({ href }) => href), token }
  const first = await certificates()
  for (const name of ['ca', 'cert', 'key'] as const) {
    if (first[name] === undefined) continue
    // The library would find this fault only in a request, and retry it.
    assertPem(name, first[name].toString())
    options[name] = async () => (await certificates())[name]!.toString()
  }
  // A service must start without delay, even if no node responds.
  void checkUrls(urls)
  return options
}
