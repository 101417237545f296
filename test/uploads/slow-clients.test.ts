import type { ServerResponse } from 'node:http'
import { PassThrough } from 'node:stream'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { test } from 'tap'
import { Upload } from '../../plugins/api/changes/upload.ts'
import { Problem } from '../../model/problem.ts'
import type { Outcome } from '../../model/types.ts'
import { startNodeWithCollection } from '../support/node.ts'
import { UploadClient } from './upload-client.ts'

const bufferBytesMax = 10_000

/** Starts an upload of numbered lines. The test decides when writes finish and when the client reads. */
function start (lineCount: number) {
  const body = new PassThrough()
  const response = new PassThrough()
  const applied: string[] = []
  let parsed = 0
  let finish = (): void => {}
  // eslint-disable-next-line no-new
  new Upload<string>({
    body,
    response: response as unknown as ServerResponse,
    hold: () => null,
    lineBytesMax: 1000,
    bufferBytesMax,
    parse: (line) => {
      parsed++
      return line.toString()
    },
    rowsOf: () => 0,
    apply: async (writes) => {
      await new Promise<void>((resolve) => { finish = resolve })
      applied.push(...writes)
      return writes.map((): Outcome => ({ ok: true, branch: 'then', written: [], revision: 1 }))
    },
    renderReply: (write) => write,
    rejectionOf: () => new Problem('BAD_REQUEST', { reason: 'unexpected' }),
    renderProblem: () => ({ status: 400, headers: {}, body: '' }),
    onLines: () => {},
    onEnd: () => {},
  })
  const lines = Array.from({ length: lineCount }, (_, at) => `line ${at}`)
  for (const line of lines) body.write(`${line}\n`)
  body.end()
  return { body, response, applied, lines, finishWrite: () => finish(), parsed: () => parsed }
}

/** Waits until the upload makes no more progress on its own. */
async function settle (): Promise<void> {
  for (let turn = 0; turn < 50; turn++) await nextTurn()
}

test('stops reading while too many lines are waiting', async (t) => {
  const { body, response, applied, lines, finishWrite, parsed } = start(10_000)
  response.resume()
  await settle()
  t.equal(body.isPaused(), true)
  t.ok(parsed() < 3000, `keeps ${parsed()} lines in memory`)
  while (!response.readableEnded) {
    finishWrite()
    await nextTurn()
  }
  t.strictSame(applied, lines)
})

test('applies no more lines while the client does not read the response', async (t) => {
  const { response, applied, lines, finishWrite } = start(50_000)
  for (let count = -1; count < applied.length;) {
    count = applied.length
    finishWrite()
    await settle()
  }
  t.ok(applied.length < lines.length, `applied ${applied.length} lines`)
  let text = ''
  response.setEncoding('utf8').on('data', (chunk) => { text += chunk })
  while (!response.readableEnded) {
    finishWrite()
    await nextTurn()
  }
  t.equal(text, lines.map((line) => `${line}\n`).join(''), 'continues when the client reads the response')
})

test('leaves no gap in the applied lines if the client disconnects', async (t) => {
  const node = await startNodeWithCollection(t)
  const client = new UploadClient(node.url)
  await client.send(Array.from({ length: 5000 }, (_, data) => ({ data })))
  await client.waitForOutcomes(1)
  client.request.destroy()
  t.equal(await client.ended, false)
  t.equal((await node.post('/changes', { data: 'other' })).status, 201)
  const { body } = await node.get('/changes?since=2&limit=10000')
  const numbers = body.changes.map(({ data }: { data: unknown }) => data).filter((data: unknown) => data !== 'other')
  t.ok(numbers.length >= client.outcomes.length)
  t.strictSame(numbers, numbers.map((_: unknown, at: number) => at))
})
