import { test } from 'tap'
import { keysPath, startNodeWithCollection } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'
import { StreamReader } from './stream-reader.ts'

const paths = ['/changes', '/changes?tenant=acme&inherit=true', '/tenants/acme/changes', '/tenants/acme/changes?inherit=true']

test('ends a stream with until-end after all changes, also if they fill its buffer', async (t) => {
  const node = await startNodeWithCollection(t)
  const keys = Array.from({ length: 12 }, (_, at) => `key-${at}`)
  for (const key of keys) await node.put(`${keysPath}/${key}`, { data: 'x'.repeat(700_000) })
  const { revision } = node.app.database
  for (const [at, path] of paths.entries()) {
    const framing = at % 2 === 0 ? 'sse' : 'ndjson'
    const reader = await StreamReader.open(t, node.url + path, { framing, prefer: 'wait=5, Until-End' })
    t.equal(reader.response.headers['preference-applied'], 'until-end')
    t.equal(await reader.ended, true, path)
    t.strictSame(reader.changes.flatMap(({ key }) => key ?? []), keys)
    t.strictSame(reader.progress.filter(({ atEnd }) => atEnd), [{ lastRevision: revision, atEnd: true }])
  }
  await t.resolves(waitFor(() => node.app.feed.streams === 0, 'free places'))
})

test('ends a stream without new changes at once, and ignores other preferences', async (t) => {
  const node = await startNodeWithCollection(t)
  const open = (prefer: string) => StreamReader.open(t, `${node.url}/changes?since=now`, { framing: 'ndjson', prefer })
  const [finite, endless] = [await open('until-end'), await open('not-until-end, until-ending')]
  t.equal(await finite.ended, true)
  t.strictSame(finite.progress, [{ lastRevision: 2, atEnd: true }])
  t.equal(endless.response.headers['preference-applied'], undefined)
  await node.put(`${keysPath}/key`, { data: 1 })
  await t.resolves(waitFor(() => endless.changes.length === 1, 'a later change'))
})
