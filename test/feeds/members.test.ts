import { test } from 'tap'
import { startNode } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'
import { StreamReader } from './stream-reader.ts'

test('sends the addresses of the members to readers that can move, once for each change', async (t) => {
  const node = await startNode(t)
  const open = (move?: string): Promise<StreamReader> => StreamReader.open(t, `${node.url}/changes?since=now`, { framing: 'ndjson', move })
  const listsOf = ({ progress }: StreamReader): string[] => progress.flatMap(({ members }) => members?.join() ?? [])
  const advertise = (apiAddress: string): Promise<unknown> => node.put(`/cluster/members/${node.app.raft.status.nodeId}`, { apiAddress })
  await advertise('old.example:9000')
  const [able, other] = [await open('able'), await open()]
  await advertise('new.example:9000')
  await waitFor(() => listsOf(able).length === 2, 'the new address')
  const { length } = able.progress
  for (const stream of node.app.feed.listStreams()) stream.sendHeartbeat()
  await waitFor(() => able.progress.length > length && other.progress.length > 1, 'the heartbeat')
  t.strictSame([listsOf(able), listsOf(other)], [['old.example:9000', 'new.example:9000'], []])
})
