import { test } from 'tap'
import { openCall } from '../../cli/api/call.ts'
import { clientOptionsOf } from '../../cli/api/client-options.ts'
import { connectWith } from '../../cli/api/connection.ts'
import { Credentials } from '../../cli/commands/agent/credentials.ts'
import { bodyOf, Http } from '../../clients/node/src/http.ts'
import { keepAlive } from '../../clients/node/src/wait.ts'
import { files } from '../auth/files.ts'
import { authority, leaf, PemFolder } from '../support/certificates.ts'
import { startNode } from '../support/node.ts'

test('a running command uses a rotated client certificate as soon as its key fits', async (t) => {
  const [pem, ca] = [new PemFolder(t), authority()]
  const { port } = await startNode(t, { ...files(t, { tokens: ['root'] }).config, ...pem.server(leaf(ca)), ...pem.clients([ca], 'required') })
  const url = `https://127.0.0.1:${port}`
  const [old, next] = [leaf(ca, { commonName: 'old' }), leaf(ca, { commonName: 'next' })]
  connectWith({ ca: pem.write('ca', ca.certificate), cert: pem.write('cert', old.certificate), key: pem.write('key', old.key) })
  const call = await openCall(url)
  const credentials = new Credentials(await clientOptionsOf(url))
  const library = new Http(credentials.options)
  const identities = async (): Promise<string[]> => [
    (await call<{ identity: string }>('GET', '/whoami')).body.identity,
    JSON.parse(await keepAlive(library.send(library.nodes.current, '/whoami').then(bodyOf))).identity,
  ]
  t.strictSame(await identities(), ['old', 'old'])
  pem.write('cert', next.certificate)
  t.strictSame(await identities(), ['old', 'old'])
  pem.write('key', next.key)
  t.strictSame(await identities(), ['next', 'next'])
  t.strictSame([old, next].map(({ key }) => credentials.secrets.includes(key)), [true, true], 'reports leave out both keys')
})
