import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import pino from 'pino'
import t from 'tap'
import type { Issued } from '../../cli/certificates/issue.ts'
import { run } from '../app/command.ts'
import { joined, PemFolder } from '../support/certificates.ts'
import { createCollection } from '../support/cluster/clients.ts'
import { Cluster } from '../support/cluster/cluster.ts'
import { matches } from '../support/matches.ts'
import { startNode } from '../support/node.ts'
import { environmentOf } from './environment.ts'
import { ask, keyPair } from './https.ts'

const scratch = new PemFolder(t)

function issue (issuer: Issued | null, subject: string, extensions: string[]): Issued {
  const keyPath = join(scratch.directory, 'new.key')
  const signer = issuer === null
    ? []
    : ['-CA', scratch.write('ca.pem', issuer.certificate), '-CAkey', scratch.write('ca.key', issuer.key)]
  const certificate = execFileSync('openssl', [
    'req', '-x509', '-config', '/dev/null', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes',
    '-keyout', keyPath, '-days', '1', '-subj', subject, ...signer, ...extensions.flatMap((each) => ['-addext', each]),
  ], { encoding: 'utf8', stdio: 'pipe' })
  return { certificate, key: readFileSync(keyPath, 'utf8') }
}

function authority (subject: string, domain: string, issuer: Issued | null = null): Issued {
  return issue(issuer, subject, ['basicConstraints=critical,CA:true', `subjectAltName=URI:spiffe://${domain}`])
}

function leaf (issuer: Issued, subject: string, names: string): Issued {
  return issue(issuer, subject, ['extendedKeyUsage=serverAuth,clientAuth', `subjectAltName=critical,${names}`])
}

const hosts = 'DNS:localhost,IP:127.0.0.1'
const spiffe = 'URI:spiffe://example.org/ns/shop/sa'
const privateName = 'otherName:1.3.6.1.4.1.32473.1;UTF8:device'

const shapes: Record<string, [subject: string, names: string, identity: string]> = {
  'only a SPIFFE ID': ['/', `${spiffe}/cart`, `${spiffe}/cart`],
  'a SPIFFE ID after shared host names': ['/', `${hosts},${spiffe}/pay`, `${spiffe}/pay`],
  'the subject of SPIRE': ['/C=US/O=SPIRE', `${spiffe}/mail`, `${spiffe}/mail`],
  'a common name and a SPIFFE ID': ['/C=US/O=SPIRE/CN=web', `DNS:web,${spiffe}/cart`, 'web'],
  'a subject, a host name and a SPIFFE ID': ['/O=Shop', `DNS:old.example,${spiffe}/cart`, 'DNS:old.example'],
  'only host names': ['/', 'DNS:web,DNS:web.shop.svc', 'DNS:web'],
  'a wildcard': ['/', 'DNS:*.example', 'DNS:*.example'],
  'an address': ['/', 'IP:2001:db8::1', 'IP Address:2001:DB8:0:0:0:0:0:1'],
  'an email address': ['/', 'email:ann@example.org', 'email:ann@example.org'],
  'a user principal name': ['/', 'otherName:msUPN;UTF8:ann@example.org', 'othername:UPN:ann@example.org'],
  'a host name after a private name': ['/', `${privateName},DNS:device.example`, 'DNS:device.example'],
}

t.test('gives each shape of a client certificate its own name and rights', async (t) => {
  const ca = authority('/O=SPIFFE', 'example.org')
  const pem = new PemFolder(t)
  const logs: { client?: string }[] = []
  const logger = pino({ level: 'debug' }, { write: (line) => { logs.push(JSON.parse(line)) } })
  const node = await startNode(t, { ...pem.server(leaf(ca, '/', hosts)), ...pem.clients([ca], 'required') }, logger)
  await node.post('/tenants', { name: 'acme' })
  const admin = { authorization: `Bearer ${(await node.post('/auth/enable', {})).body.secret}` }
  let count = 0
  const write = (own: Issued) => ask(node.port, '/tenants/acme/collections', {
    ca: ca.certificate, ...keyPair(own), method: 'POST', body: { name: `c${++count}` },
  })

  for (const [shape, [subject, names, identity]] of Object.entries(shapes)) {
    const own = leaf(ca, subject, names)
    matches(t, await write(own), { status: 403, body: { identity } }, `${shape}: no earlier rule applies`)
    if (subject === '/') t.ok(logs.some(({ client }) => client === identity), `${shape}: the log has the name`)
    const ruleSubject = `user:${identity.replaceAll(':', '%3A')}`
    await node.put(`/rules/${encodeURIComponent(ruleSubject)}`, { write: ['acme'] }, admin)
    t.equal((await write(leaf(ca, subject, names))).status, 201, `${shape}: its rule applies after a renewal`)
    t.equal((await node.get('/changes?since=0', admin)).body.changes.at(-1).author, identity)
  }
  matches(t, await write(leaf(ca, '/', privateName)), {
    status: 401, body: { detail: /^The client certificate \(serial number \w+\) does not identify a caller/ },
  })
})

t.test('the commands lead from a SPIFFE ID to its rule and its tokens', async (t) => {
  const ca = authority('/O=SPIFFE', 'example.org')
  const own = leaf(ca, '/', `${spiffe}/cart`)
  const pem = new PemFolder(t)
  const node = await startNode(t, { ...pem.server(leaf(ca, '/', hosts)), ...pem.clients([ca], 'optional') })
  const { secret } = (await node.post('/auth/enable', {})).body
  const target = ['--url', node.url, '--ca', pem.write('ca.pem', ca.certificate)]
  const certificate = ['--cert', pem.write('own.pem', own.certificate), '--key', pem.write('own.key', own.key)]
  const asAdmin = (...args: string[]) => run(t, [...args, ...target], { CHANGEWELL_TOKEN: secret })
  const asClient = (...args: string[]) => run(t, [...args, ...target, ...certificate])
  const subject = 'user:URI%3Aspiffe%3A//example.org/ns/shop/sa/cart'

  t.match((await asClient('whoami')).stderr, `${spiffe}/cart`)
  t.match((await asAdmin('rules', 'set', `user:${spiffe}/cart`, '--write', '*')).stderr, `for a certificate, write ${subject}\n`)
  matches(t, await asAdmin('rules', 'set', subject, '--write', '*'), { code: 0 })
  matches(t, await asClient('tokens', 'create', 'job', '--write', '*'), { code: 0 })
  t.match((await asAdmin('rules', 'delete', subject)).stderr, `${spiffe}/cart has created the tokens job`)
})

t.test('names certificates without a subject in metrics and errors', async (t) => {
  const root = authority('/O=SPIFFE', 'root.example')
  const intermediate = authority('/', 'example.org', root)
  const own = leaf(intermediate, '/', hosts)
  const pem = new PemFolder(t)
  const server = pem.server({ certificate: joined([own, intermediate]), key: own.key })
  const { port } = await startNode(t, { ...server, ...pem.clients([authority('/', 'clients.example')], 'optional') })
  const { body } = await ask(port, '/metrics', { ca: root.certificate })
  t.strictSame(body.match(/kind="\w+",subject=".*"/g), [
    'kind="certificate",subject="DNS:localhost"',
    'kind="intermediate",subject="URI:spiffe://example.org"',
    'kind="authority",subject="URI:spiffe://clients.example"',
  ])
  await t.rejects(startNode(t, { ...server, ...new PemFolder(t).clients([own], 'optional') }), {
    message: /is not a CA certificate \(DNS:localhost\)/,
  })
})

t.test('replicates between nodes whose certificates have no subject', async (t) => {
  const ca = authority('/O=SPIFFE', 'example.org')
  const peers = new PemFolder(t).peers(leaf(ca, '/', `${hosts},${spiffe}/changewell`), [ca])
  const { nodes: [first, second] } = await Cluster.start(t, 2, environmentOf({ ...peers, peerTlsIdentity: 'host' }))
  await createCollection(first!)
  t.equal((await second!.set('key', 1)).status, 201)
  t.match(await (await fetch(`${second!.url}/metrics`)).text(), `use="peers",kind="certificate",subject="${spiffe}/changewell"`)
})
