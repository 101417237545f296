import { execFile } from 'node:child_process'
import { generateKeyPairSync, verify } from 'node:crypto'
import { mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { promisify } from 'node:util'
import t from 'tap'
import { start, type RunningCommand } from '../../../test/app/command.ts'
import { files, tokenOf } from '../../../test/auth/files.ts'
import { mavenRepository, offline } from '../../../test/prepare/maven.ts'
import { authority, leaf, PemFolder } from '../../../test/support/certificates.ts'
import { matches } from '../../../test/support/matches.ts'
import { maven } from '../../../test/support/maven.ts'
import { keysPath, startNode, startNodeWithCollection } from '../../../test/support/node.ts'
import { project } from '../../../test/support/project.ts'
import { without } from '../../../test/support/requirements.ts'
import { tempDir } from '../../../test/support/temp-dir.ts'
import { waitFor } from '../../../test/support/wait-for.ts'
import { recordReports } from './record-reports.ts'

const run = promisify(execFile)
const folder = join(project, 'clients/java')
const { version, license } = JSON.parse(readFileSync(join(project, 'package.json'), 'utf8'))
const jar = join(folder, `target/changewell-client-${version}.jar`)
const readme = readFileSync(join(folder, 'README.md'), 'utf8')
const examples = [...readme.matchAll(/^```java\n(.*?)^```$/gms)].map(([, code = '']) => code)

function connectedTo (url: string, cwd: string): { cwd: string, env: NodeJS.ProcessEnv } {
  return { cwd, env: { ...process.env, CHANGEWELL_URL: url, CHANGEWELL_CACHE: cwd } }
}

t.test('the POM has the metadata for Maven Central, except the address of the repository', async (t) => {
  const pom = readFileSync(join(folder, 'pom.xml'), 'utf8')
  for (const element of ['name', 'description', 'licenses', 'developers']) t.match(pom, `\n  <${element}>`, element)
  t.match(pom, `<version>${version}</version>`)
  t.match(pom, `<name>${license}</name>`)
})

t.test('the Java client', { skip: without('mvn') || mavenRepository.missing }, async (t) => {
  await t.test('passes its unit tests and builds jars with the version of the server', async (t) => {
    await maven(folder, [...offline, '-DfailIfNoTests', 'package'])
    for (const kind of ['sources', 'javadoc']) t.ok(statSync(jar.replace('.jar', `-${kind}.jar`)).size > 10_000, kind)
  })

  await t.test('runs the first example of its README', async (t) => {
    const { url, app } = await startNode(t)
    await app.inject({ method: 'POST', url: '/tenants', payload: { name: 'acme' } })
    await app.inject({ method: 'POST', url: '/tenants/acme/collections', payload: { name: 'settings' } })
    const cwd = tempDir(t)
    writeFileSync(join(cwd, 'Start.java'), examples[0]!)
    const { stdout } = await run('java', ['-cp', jar, 'Start.java'], connectedTo(url, cwd))
    t.strictSame(stdout.trim().split('\n').sort(), [
      '[Change[collection=settings, key=checkout, text={"currency":"EUR"}, previousText=null]]',
      '{"currency":"EUR"}',
    ])
  })

  await t.test('runs the examples of its README for a probe and a job', async (t) => {
    const node = await startNodeWithCollection(t)
    const { url, reports } = await recordReports(t, node.url)
    const cwd = tempDir(t)
    const launch = (part: string, ending = ''): RunningCommand => {
      const code = examples.find((each) => each.includes(part))!.replace('8080', new URL(url).port)
      writeFileSync(join(cwd, 'Main.java'), `import io.changewell.client.*; import java.net.Socket;
        class Main { public static void main(String[] args) throws Exception { ${code} ${ending} } }`)
      return start(t, ['Main.java'], { CHANGEWELL_URL: url, CHANGEWELL_CACHE: tempDir(t) }, { program: ['java', '-cp', jar], cwd })
    }
    const { revision } = (await node.put(`${keysPath}/days`, { data: 7 })).body
    matches(t, [await launch('.job()').ended, reports.at(-1)], [{ code: 0, stdout: '7\n' }, { job: true, stopped: true, revision }])
    await node.put(`${keysPath}/days`, { data: 'week' })
    matches(t, [await launch('.job()').ended, reports.at(-1)], [{ code: 1 }, { failed: true, rejected: { revision: revision + 1 } }])
    launch('.readiness(', 'Thread.currentThread().join();')
    await t.resolves(waitFor(() => reports.at(-1)!.readiness?.state === 'ready', 'the probe', 60))
  })

  await t.test('runs on the module path', async (t) => {
    const { url } = await startNodeWithCollection(t)
    const cwd = tempDir(t)
    writeFileSync(join(cwd, 'module-info.java'), 'module app { requires io.changewell.client; }')
    writeFileSync(join(cwd, 'Start.java'), `package app;\n${examples[0]}`)
    await run('javac', ['-Xlint:module,requires-automatic', '-Werror', '-p', jar, '-d', 'app', 'module-info.java', 'Start.java'], { cwd })
    const { stdout } = await run('java', ['-p', [jar, 'app'].join(delimiter), '-m', 'app/app.Start'], connectedTo(url, cwd))
    t.match(stdout, /^\{"currency":"EUR"\}$/m)
  })

  await t.test('uses certificates and tokens from files, and notices new ones', async (t) => {
    const [servers, clients] = [authority('Server CA'), authority('Client CA')]
    const pem = new PemFolder(t)
    const { url, app } = await startNode(t, {
      ...pem.server(leaf(servers)),
      ...pem.clients([clients], 'required'),
      ...files(t, { tokens: ['ann'], policy: { identities: { ann: { read: ['*'], write: ['*'] } } } }).config,
    })
    const headers = { authorization: `Bearer ${tokenOf('ann')}` }
    await app.inject({ method: 'POST', url: '/tenants', headers, payload: { name: 'acme' } })
    const { certificate, key } = leaf(clients)
    // A certificate of another CA, which the program replaces after the first attempt.
    const other = leaf(authority('Other CA'))
    const paths = [
      pem.write('trusted.pem', servers.certificate),
      pem.write('own.pem', other.certificate), pem.write('own.key', other.key),
      pem.write('token', `${tokenOf('ann')}\n`),
      pem.write('new.pem', certificate), pem.write('new.key', key),
    ]
    const program = join(folder, 'test/Secure.java')
    const { stdout } = await run('java', ['-cp', jar, program, url, ...paths])
    matches(t, stdout.trim().split('\n'), [
      /^UNREACHABLE /,
      /^CURRENT$/,
      /^UNREACHABLE .* Set the CA of the node with ca\(path\)\.$/,
      /^UNREACHABLE .* use https:/,
    ])
  })

  await t.test('reads keys in the formats of cert-manager and OpenSSL', async (t) => {
    const pem = new PemFolder(t)
    const curves = ['P-256', 'P-384', 'P-521'].map((namedCurve) => generateKeyPairSync('ec', { namedCurve }))
    const pairs = [generateKeyPairSync('rsa', { modulusLength: 2048 }), ...curves]
    const texts = pairs.map(({ privateKey }, at) => String(privateKey.export({ format: 'pem', type: at === 0 ? 'pkcs1' : 'sec1' })))
    texts[1] = `-----BEGIN EC PARAMETERS-----\nBggqhkjOPQMBBw==\n-----END EC PARAMETERS-----\n${texts[1]}`.replaceAll('\n', '\r\n')
    const encrypted = pairs[0]!.privateKey.export({ format: 'pem', type: 'pkcs1', cipher: 'aes-128-cbc', passphrase: 'secret' })
    const damaged = texts[2]!.replace(/\n.*/, '')
    const paths = [...texts, String(encrypted), damaged].map((text, at) => pem.write(`${at}.key`, text))
    await run('javac', ['-cp', jar, '-d', pem.directory, join(folder, 'test/Signer.java')])
    const { stdout } = await run('java', ['-cp', [jar, pem.directory].join(delimiter), 'io.changewell.client.Signer', ...paths])
    const lines = stdout.trim().split('\n')
    for (const { publicKey } of pairs) t.ok(verify('sha256', Buffer.alloc(0), publicKey, Buffer.from(lines.shift()!, 'base64')))
    matches(t, lines, [/4\.key contains no PEM key without a passphrase/, /5\.key has a damaged or unsupported key/])
  })

  await t.test('compiles the other examples of its README', async (t) => {
    const cwd = tempDir(t)
    const methods = examples.slice(1).map((code, index) => `static void example${index}(Replica acme) {\n${code}}\n`)
    t.ok(methods.length >= 4)
    mkdirSync(join(cwd, 'classes'))
    writeFileSync(join(cwd, 'Examples.java'), `
      import io.changewell.client.*;
      import java.net.Socket;
      import java.time.Duration;
      import java.util.concurrent.Flow;
      import java.util.concurrent.TimeUnit;
      import java.util.concurrent.atomic.LongAdder;
      class Examples {\n${methods.join('')}}`)
    await run('javac', ['-cp', jar, '-d', 'classes', 'Examples.java'], { cwd })
  })
}).catch(t.threw)
