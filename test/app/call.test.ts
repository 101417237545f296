import { createServer, type AddressInfo } from 'node:net'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test, type Test } from 'tap'
import { authority, days, leaf, PemFolder } from '../support/certificates.ts'
import { files } from '../auth/files.ts'
import { freePort } from '../support/free-port.ts'
import { containing, matches } from '../support/matches.ts'
import { startNode } from '../support/node.ts'
import { tempDir } from '../support/temp-dir.ts'
import { run, type CommandResult } from './command.ts'

const servers = authority('Server CA')
const clients = authority('Client CA')

/** Runs `changewell member list` with this URL. */
function list (t: Test, url: string, settings: Record<string, string> = {}): Promise<CommandResult> {
  return run(t, ['member', 'list', '--url', url], settings)
}

/** Returns the error message, which must be one line. */
async function errorOf (t: Test, url: string, settings: Record<string, string> = {}): Promise<string> {
  const { code, stdout, stderr } = await list(t, url, settings)
  matches(t, { code, stdout }, { code: 1, stdout: '' })
  t.match(stderr, /^changewell: [^\n]*\.\n$/, 'the message is one line that ends with a full stop')
  t.notMatch(stderr, /routines|error:|openssl/i, 'the message contains no OpenSSL details')
  return stderr
}

test('if a TLS connection fails, the error names the setting to correct', async (t) => {
  const pem = new PemFolder(t)
  const node = await startNode(t, { ...pem.server(leaf(servers)), ...pem.clients([clients], 'required') })
  const url = `https://127.0.0.1:${node.port}`
  const ca = { CHANGEWELL_CALL_CA: pem.write('ca.pem', servers.certificate) }
  const own = (name: string, issued = leaf(clients), { key } = issued) => ({
    ...ca,
    CHANGEWELL_CALL_CERT: pem.write(`${name}.pem`, issued.certificate),
    CHANGEWELL_CALL_KEY: pem.write(`${name}.key`, key),
  })
  matches(t, await list(t, url, own('good')), { code: 0, stdout: / {2}leader\n/ })
  t.match(await errorOf(t, url, ca), /requires a client certificate\. Set --cert and --key/)
  const wrong = { other: leaf(servers), old: leaf(clients, { notBefore: days(-9), notAfter: days(-1) }) }
  for (const [name, issued] of Object.entries(wrong)) {
    const expected = new RegExp(`rejected the client certificate .*${name}\\.pem\\. Set --cert to`)
    matches(t, await errorOf(t, url, own(name, issued)), expected)
  }
  const mixed = await errorOf(t, url, own('mixed', leaf(clients), leaf(clients)))
  t.match(mixed, /cannot use .*mixed\.pem with .*key values mismatch/)
  t.match(await errorOf(t, url), /is not trusted \(unable to verify .*\)\. Set --ca/)
  t.match(await errorOf(t, url, { CHANGEWELL_CALL_CA: pem.write('no.pem', 'no') }), /contains no PEM certificate\. Correct --ca/)
  t.match(await errorOf(t, url.replace('https', 'http')), /If the node uses HTTPS, use https:/)
})

test('returns different errors for an unreachable node and a node without TLS', async (t) => {
  const pem = new PemFolder(t)
  const ca = { CHANGEWELL_CALL_CA: pem.write('ca.pem', servers.certificate) }
  const elsewhere = await startNode(t, pem.server(leaf(servers, { names: ['elsewhere.example'] })))
  t.match(await errorOf(t, `https://127.0.0.1:${elsewhere.port}`, ca), /is not valid for this host .* Set --url to a host name that the certificate contains/)
  const { url } = await startNode(t)
  t.match(await errorOf(t, url.replace('http', 'https'), ca), /does not use TLS\. Use http:/)
  t.match(await errorOf(t, `https://127.0.0.1:${await freePort()}`, ca), /cannot connect to .* \(connect ECONNREFUSED.* Set --url to a running node\./)
})

test('names the settings for credentials, and detects that --url is not a node', async (t) => {
  const node = await startNode(t, files(t, { tokens: ['ann'] }).config)
  t.match(await errorOf(t, node.url, { CHANGEWELL_TOKEN: 'wrong' }), /[Tt]he token is invalid\. Set --token or --user, or run changewell login\.\n/)
  const tokenFile = join(tempDir(t), 'token')
  writeFileSync(tokenFile, 'wrong')
  const advice = containing(`Write a valid token to ${tokenFile}.\n`)
  matches(t, await errorOf(t, node.url, { CHANGEWELL_TOKEN_FILE: tokenFile }), advice)
  matches(t, (await run(t, ['run', 'acme/env', '--url', node.url, '--token-file', tokenFile, '--no-cache', '--', 'true'])).stderr, advice)
  const page = 'HTTP/1.1 200 OK\r\ncontent-type: text/html\r\nconnection: close\r\n\r\n<html>'
  const server = createServer((socket) => { socket.on('error', () => {}).end(page) }).listen(0, '127.0.0.1')
  t.teardown(() => { server.close() })
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  t.match(await errorOf(t, `http://127.0.0.1:${port}`), /is not a Changewell node: .* the content type "text\/html"\. Correct --url\.\n/)
})

/** TLS alert numbers (RFC 8446, section 6). */
const alerts = {
  handshake_failure: 40, bad_certificate: 42, certificate_expired: 45, unknown_ca: 48, certificate_required: 116,
}

for (const [alert, number] of Object.entries(alerts)) {
  test(`explains the TLS alert ${alert} as a problem of the client certificate`, async (t) => {
    const pem = new PemFolder(t)
    const own = leaf(clients)
    const [cert, key] = [pem.write('own.pem', own.certificate), pem.write('own.key', own.key)]
    const settings = { CHANGEWELL_CALL_CERT: cert, CHANGEWELL_CALL_KEY: key }
    // A TLS record with one fatal alert.
    const record = Buffer.from([21, 3, 3, 0, 2, 2, number])
    const server = createServer((socket) => { socket.on('error', () => {}).end(record) })
    server.listen(0, '127.0.0.1')
    t.teardown(() => { server.close() })
    await once(server, 'listening')
    const { port } = server.address() as AddressInfo
    t.match(await errorOf(t, `https://127.0.0.1:${port}`, settings), /rejected the client certificate .*own\.pem \(.*Set --cert to/)
  })
}
