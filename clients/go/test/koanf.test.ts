import { spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import { test } from 'tap'
import { blocksOf } from '../../../test/docs/code.ts'
import { goLibraries } from '../../../test/prepare/go.ts'
import { keysPath, startNodeWithCollection } from '../../../test/support/node.ts'
import { without } from '../../../test/support/requirements.ts'
import { waitFor } from '../../../test/support/wait-for.ts'
import { buildProgram } from './build-program.ts'

test('loads each state into koanf, and rejects keys that cannot be nested', { skip: without('go') || goLibraries.missing }, async (t) => {
  const program = await buildProgram(t, `package main
    import ("changewell"; "context"; "fmt"; "os"; "sync/atomic"; "time"; "github.com/knadh/koanf/v2")
    ${(await blocksOf('clients/go/README.md', 'go')).at(-1)}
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
