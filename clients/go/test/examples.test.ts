import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'tap'
import { start } from '../../../test/app/command.ts'
import { blocksOf } from '../../../test/docs/code.ts'
import { buildGo } from '../../../test/support/go.ts'
import { matches } from '../../../test/support/matches.ts'
import { keysPath, startNodeWithCollection } from '../../../test/support/node.ts'
import { project } from '../../../test/support/project.ts'
import { without } from '../../../test/support/requirements.ts'
import { tempDir } from '../../../test/support/temp-dir.ts'
import { waitFor } from '../../../test/support/wait-for.ts'
import { recordReports } from '../../java/test/record-reports.ts'

const [probe, counters, job] = await blocksOf('clients/go/README.md', 'go')
const program = `package main
  import ("changewell"; "context"; "database/sql"; "database/sql/driver"; "errors"; "os"; "sync/atomic"; "time")
  ${probe}
  ${counters}
  ${job}
  type offline struct{ driver.Connector }
  func (offline) Connect(context.Context) (driver.Conn, error) { return nil, errors.New("no database") }
  func main() {
    if os.Args[1] == "service" {
      connect(context.Background(), sql.OpenDB(offline{}))
      time.Sleep(time.Hour)
    }
    if os.Args[1] == "counters" {
      total.Add(3)
      refused.Add(1)
      connectWithCounters(context.Background())
      time.Sleep(time.Hour)
    }
    runJob(context.Background(), func(s *changewell.Snapshot) error { return s.Decode("settings", &struct{ Days int }{}) })
  }`

test('runs the examples of its README for a probe, counters and a job', { skip: without('go') }, async (t) => {
  const cwd = tempDir(t)
  await writeFile(join(cwd, 'main.go'), program)
  await writeFile(join(cwd, 'go.mod'), `module program
    go 1.24
    require changewell v0.0.0
    replace changewell => ${JSON.stringify(join(project, 'clients/go'))}\n`)
  await buildGo(cwd, ['-mod=mod', '.'], { GOPROXY: 'off' })
  const node = await startNodeWithCollection(t)
  const { url, reports } = await recordReports(t, node.url)
  const launch = (kind: string): Promise<unknown> => (
    start(t, [kind], { CHANGEWELL_URL: url, CHANGEWELL_CACHE: tempDir(t) }, { program: [join(cwd, 'program')], cwd }).ended)

  const { revision } = (await node.put(`${keysPath}/days`, { data: 7 })).body
  await launch('job')
  matches(t, reports.at(-1), { job: true, stopped: true, revision, failed: undefined })
  await node.put(`${keysPath}/days`, { data: 'week' })
  await launch('job')
  const rejected = { revision: revision + 1, reason: /settings\/days/i }
  matches(t, reports.at(-1), { job: true, failed: true, rejected })

  void launch('service')
  await waitFor(() => reports.at(-1)!.readiness?.reason !== undefined, 'the result of the probe', 60)
  matches(t, reports.at(-1), { revision: 0, readiness: { state: 'starting', reason: 'no database' } })

  void launch('counters')
  await waitFor(() => reports.some(({ requests }) => requests), 'counters', 60)
  t.strictSame(reports.find(({ requests }) => requests)!.requests, { total: 3, failed: 0, refused: 1, slow: 0 })
})
