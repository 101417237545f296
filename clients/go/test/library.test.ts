import { execFile, spawn } from 'node:child_process'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { test } from 'tap'
import { codeOf } from '../../../test/docs/code.ts'
import { keysPath, startNodeWithCollection } from '../../../test/support/node.ts'
import { project } from '../../../test/support/project.ts'
import { without } from '../../../test/support/requirements.ts'
import { waitFor } from '../../../test/support/wait-for.ts'
import { buildProgram } from './build-program.ts'

/** Returns the output, and the error of a command that fails. The flags reuse the build of the contract suite. */
function run (command: string, variables = {}): Promise<string> {
  const env = { ...process.env, GOFLAGS: '-race -buildvcs=false', CGO_ENABLED: '1', CC: 'gcc', ...variables }
  return new Promise((resolve) => {
    execFile('sh', ['-c', command], { cwd: join(project, 'clients/go'), env }, (error, stdout) => resolve(`${stdout}${error ?? ''}`))
  })
}

test('passes gofmt, go vet and staticcheck', { skip: without('go', 'gcc', 'staticcheck') }, async (t) => {
  for (const command of ['gofmt -d .', 'go vet ./...', 'staticcheck ./...']) t.equal(await run(command), '', command)
  t.equal(await run('go list -m all'), 'changewell\n', 'has no dependencies')
})

test('passes its Go tests with the race detector', { skip: without('go', 'gcc') }, async (t) => {
  const { url } = await startNodeWithCollection(t)
  t.match(await run('go test -count=1 -vet=off .', { TEST_NODE_URL: url }), /^ok\s+changewell\s+\S+\n$/)
})

test('loads each state into koanf, and rejects keys that cannot be nested', { skip: without('go') }, async (t) => {
  const program = await buildProgram(t, 'github.com/knadh/koanf/v2 v2.4.1', `package main
    import ("changewell"; "context"; "fmt"; "os"; "sync/atomic"; "time"; "github.com/knadh/koanf/v2")
    ${await codeOf('clients/go/README.md', 'go')}
    func main() {
      replica, _ := changewell.Open(context.Background(), changewell.Options{URLs: os.Args[1:], Tenant: "acme", Consumer: changewell.Consumer{Manual: true}})
      go follow(context.Background(), replica)
      for range time.Tick(10 * time.Millisecond) {
        if k := config.Swap(nil); k != nil {
          var db struct{ Port int; Timeout time.Duration; Seed uint64 }
          err := k.Unmarshal("db", &db)
          fmt.Println(db, err, k.Int64("id"), k.Float64s("shares"))
        }
      }
    }`)
  const node = await startNodeWithCollection(t)
  const texts = { db: '{"port":1,"timeout":"5s","seed":18446744073709551557}', 'db.port': '2', id: '9007199254740993', shares: '[0.5,1]' }
  for (const [key, text] of Object.entries(texts)) await node.put(`${keysPath}/${key}`, `{"data":${text}}`)
  const child = spawn(program, [node.url], { stdio: ['ignore', 'pipe', 'inherit'] })
  t.teardown(() => child.kill('SIGKILL'))
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]()
  t.equal((await lines.next()).value, '{2 5s 18446744073709551557} <nil> 9007199254740993 [0.5 1]')
  await node.delete(`${keysPath}/db.port`)
  t.equal((await lines.next()).value, '{1 5s 18446744073709551557} <nil> 9007199254740993 [0.5 1]')
  const revision = await node.revision()
  const confirmed = async (): Promise<number> => (await node.get('/tenants/acme/consumers')).body.consumers[0]?.revision
  await waitFor(async () => await confirmed() === revision, 'the confirmation')
  await node.put(`${keysPath}/id.part`, { data: 1 })
  await waitFor(async () => (await node.get('/tenants/acme/consumers')).text.includes('settings/id.part is nested'), 'the rejection')
  t.equal(await confirmed(), revision)
})
