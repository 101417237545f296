import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { test } from 'tap'
import { startNodeWithCollection } from '../../../test/support/node.ts'
import { project } from '../../../test/support/project.ts'
import { without } from '../../../test/support/requirements.ts'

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
  const output = await run('go test -v -count=1 -vet=off .', { TEST_NODE_URL: url })
  t.match(output, /\nok\s+changewell\s+\S+\n$/)
  t.notMatch(output, '--- SKIP')
})
