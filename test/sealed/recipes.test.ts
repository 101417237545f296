import { execFile } from 'node:child_process'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { runInThisContext } from 'node:vm'
import { generalDecrypt } from 'jose'
import t, { type Test } from 'tap'
import { javaClasspath, withoutJdk } from '../../clients/contract/java-classes.ts'
import { buildProgram } from '../../clients/go/test/build-program.ts'
import { connect, type ConnectOptions, type Replica } from '../../clients/node/src/index.ts'
import { python, pythonEnv, withoutPythonTools } from '../../clients/python/test/tools.ts'
import { keyIdOf, seal } from '../../model/sealed/cipher.ts'
import { codeOf } from '../docs/code.ts'
import { goLibraries } from '../prepare/go.ts'
import { nimbusJars } from '../prepare/maven.ts'
import { startNode } from '../support/node.ts'
import { without } from '../support/requirements.ts'
import { tempDir } from '../support/temp-dir.ts'
import { filesWith, forgeriesOf, newRecipient } from './keys.ts'

/* Each program runs the recipe of the manual, and prints one line for each case: the secret, or `refused`. */

const page = 'docs/operating/secrets.md'
const [billing, offline] = [newRecipient('billing'), newRecipient('offline')]
const secret = 'hunter2 ü'

/** Each case has its own collection. */
const cases: Array<{ name: string, collection: string, key: string, json: string, line: string }> = []
const sealFor = (collection: string, recipients = [billing]): Promise<string> => (
  seal(JSON.stringify(secret), { collection, key: 'DB_PASSWORD' }, recipients))
const lists = { env: [billing], first: [billing, offline], last: [offline, billing] }
for (const [prefix, recipients] of Object.entries(lists)) {
  const json = await sealFor(prefix, recipients)
  cases.push({ name: prefix, collection: prefix, key: 'DB_PASSWORD', json, line: secret })
  for (const at of forgeriesOf(json, 'DB_PASSWORD').keys()) {
    const collection = `${prefix}${at}`
    cases.push({ ...forgeriesOf(await sealFor(collection, recipients), 'DB_PASSWORD')[at]!, collection, line: 'refused' })
  }
}
cases.push({ name: 'other collection', collection: 'moved', key: 'DB_PASSWORD', json: await sealFor('env'), line: 'refused' })
cases.push({ name: 'other recipient', collection: 'foreign', key: 'DB_PASSWORD', json: await sealFor('foreign', [offline]), line: 'refused' })

const node = await startNode(t)
await node.post('/tenants', { name: 'acme' })
for (const { collection, key, json } of cases) {
  await node.post('/tenants/acme/collections', { name: collection })
  await node.put(`/tenants/acme/collections/${collection}/keys/${key}`, `{"data":${json}}`)
}

/** Returns a folder with the private key and the cases. */
async function prepare (t: Test): Promise<string> {
  const cwd = tempDir(t)
  await writeFile(join(cwd, 'billing.key'), JSON.stringify({ ...billing.privateKey, kid: await keyIdOf(billing.publicKey) }))
  await writeFile(join(cwd, 'cases'), cases.map(({ collection, key }) => `${collection} ${key}`).join('\n'))
  return cwd
}

function variablesOf (cwd: string): Record<string, string> {
  return { CHANGEWELL_URL: node.url, CHANGEWELL_CACHE: join(cwd, 'cache') }
}

function check (t: Test, lines: string[]): void {
  t.strictSame(cases.map(({ name }, at) => `${name}: ${lines[at]}`), cases.map(({ name, line }) => `${name}: ${line}`))
}

/** Returns the lines that follow those of the cases. */
async function checkProgram (t: Test, cwd: string, program: string, ...args: string[]): Promise<string[]> {
  const env = { ...pythonEnv, ...variablesOf(cwd) }
  const lines = (await promisify(execFile)(program, args, { cwd, env })).stdout.trimEnd().split('\n')
  check(t, lines)
  return lines.slice(cases.length)
}

function checkCache (t: Test, cwd: string): void {
  t.strictSame([filesWith(join(cwd, 'cache'), '$sealed').length, filesWith(join(cwd, 'cache'), 'hunter2')], [1, []])
}

t.test('the Node.js replica opens values with jose', async (t) => {
  const cwd = await prepare(t)
  const code = (await codeOf(page, 'js')).replace("'billing.key'", JSON.stringify(join(cwd, 'billing.key')))
  const recipe = runInThisContext(`async (readFile, connect, generalDecrypt) => {\n${code}return [replica, password] }`)
  const connectHere = (options: ConnectOptions) => connect({ ...options, environment: variablesOf(cwd) })
  const [replica, password] = await recipe(readFile, connectHere, generalDecrypt) as [Replica, string]
  t.equal(password, secret)
  check(t, await Promise.all(cases.map(({ collection, key }) => (
    replica.unseal<string>(collection, key).catch(({ code }) => code === 'UNSEAL_FAILED' ? 'refused' : code)))))
  const view = replica.view()
  await replica.reached((await replica.put('env', 'PORT', 80)).revision)
  t.strictSame([await replica.unseal('env', 'PORT'), await replica.unseal('env', 'PORT', view)], [80, undefined])
  await replica.close()
  checkCache(t, cwd)
})

t.test('the Java replica opens values with Nimbus', { skip: withoutJdk || nimbusJars.missing }, async (t) => {
  const cwd = await prepare(t)
  await writeFile(join(cwd, 'Main.java'), `
    import com.nimbusds.jose.JWEObjectJSON; import com.nimbusds.jose.crypto.MultiDecrypter; import com.nimbusds.jose.jwk.JWK;
    import io.changewell.client.*; import java.nio.file.*;
    class Main { public static void main(String[] args) throws Exception {
      ${await codeOf(page, 'java')}
      for (String line : Files.readAllLines(Path.of("cases"))) {
        String[] words = line.split(" ");
        try {
          System.out.write((Json.read(replica.unseal(words[0], words[1])) + "\\n").getBytes("UTF-8"));
        } catch (ChangewellException error) {
          System.out.println(error.code().equals("UNSEAL_FAILED") ? "refused" : error);
        }
      }
      replica.close();
    } }`)
  await checkProgram(t, cwd, 'java', '-cp', `${javaClasspath()}:${nimbusJars.path('*')}`, 'Main.java')
  checkCache(t, cwd)
})

t.test('the Python replica opens values with jwcrypto, also for pydantic', { skip: withoutPythonTools }, async (t) => {
  const cwd = await prepare(t)
  const rest = await checkProgram(t, cwd, python, '-c', `
${await codeOf(page, 'python')}
from changewell import ChangewellError
from changewell.pydantic import ChangewellSettings
from pydantic import AfterValidator
from typing import Annotated
for line in open("cases"):
    try:
        print(replica.snapshot.unseal(*line.split()))
    except ChangewellError as error:
        print("refused" if error.code == "UNSEAL_FAILED" else error)
class Good(ChangewellSettings):
    db_password: str
class Bad(ChangewellSettings):
    db_password: Annotated[str, AfterValidator(lambda text: int(text))]
print(Good.from_snapshot(replica.snapshot, "env").db_password)
print(ChangewellSettings.from_snapshot(replica.snapshot, "foreign").model_dump())
try:
    Bad.from_snapshot(replica.snapshot, "env")
except ValueError as error:
    print(error)`)
  t.strictSame(rest, [secret, '{}', 'env/db_password: value_error'], 'opens only the keys of fields, and quotes no secret')
  checkCache(t, cwd)
})

t.test('the Go replica opens values with go-jose, also for a struct', { skip: without('go') || goLibraries.missing }, async (t) => {
  const cwd = await prepare(t)
  const program = await buildProgram(t, `package main
    import ("changewell"; "context"; "fmt"; "os"; "strings"; "time"; "github.com/go-jose/go-jose/v4")
    ${await codeOf(page, 'go')}
    func main() {
      replica, _ := changewell.Connect(context.Background(), changewell.Options{Tenant: "acme", Decrypt: decrypt})
      snapshot := replica.Snapshot()
      cases, _ := os.ReadFile("cases")
      for _, line := range strings.Split(string(cases), "\\n") {
        collection, key, _ := strings.Cut(line, " ")
        var text string
        err, hasFailed := snapshot.Unseal(collection, key, &text).(*changewell.Error)
        if hasFailed && err.Code == "UNSEAL_FAILED" { text = "refused" }
        fmt.Println(text)
      }
      var good struct{ DB_PASSWORD string }
      type Bad struct{ DB_PASSWORD time.Time }
      snapshot.Decode("env", &good)
      fmt.Println(good.DB_PASSWORD)
      fmt.Println(snapshot.Decode("foreign", &struct{ Port int }{}))
      fmt.Println(snapshot.Decode("env", &Bad{}))
    }`)
  t.strictSame(await checkProgram(t, cwd, program), [
    secret, '<nil>', 'env does not fit *main.Bad: *time.ParseError (the message could quote a sealed value)',
  ], 'opens only the keys of fields, and quotes no secret')
  checkCache(t, cwd)
})
