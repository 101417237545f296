import { stderr } from 'node:process'
import { setImmediate } from 'node:timers/promises'
import t from 'tap'
import { follow } from '../../../cli/api/follow.ts'
import { startNodeWithCollection } from '../../support/node.ts'

t.test('ends a feed during an outage without waiting for the next attempt', async (t) => {
  const node = await startNodeWithCollection(t)
  const done = new AbortController()
  const feed = follow(node.url, 'acme', null, { signal: done.signal })
  await feed.next()
  const warning = new Promise<string>((resolve) => t.capture(stderr, 'write', resolve))
  async function readToEnd () {
    while (!(await feed.next()).done);
    return 'ended'
  }
  const end = readToEnd()
  await node.app.close()
  t.match(await warning, /Reconnecting/)
  done.abort()
  t.equal(await Promise.race([end, setImmediate('still waiting')]), 'ended')
})
