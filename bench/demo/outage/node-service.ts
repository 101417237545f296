import { createHash } from 'node:crypto'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { openReplica } from '../../../clients/node/src/index.ts'

// Serves the records from a replica. Arguments: the folder for the copy, and the URLs of the nodes.
const [folder = '', ...url] = process.argv.slice(2)
const replica = await openReplica({ url, tenant: 'demo', folder })

const server = createServer(({ url = '' }, response) => {
  const [, collection = '', ...key] = url.split('/')
  if (collection === 'status') response.end(`${replica.status.state} ${replica.status.revision}`)
  else if (collection === 'digest') response.end(digest())
  else response.end(replica.collection(collection).entry(key.join('/'))?.text)
})
server.listen(0, '127.0.0.1', () => {
  process.stdout.write(`port ${(server.address() as AddressInfo).port}\n`)
})

/** Returns a hash of all keys, revisions and JSON texts. */
function digest (): string {
  const hash = createHash('sha256')
  const { collections } = replica.view()
  for (const name of [...collections.keys()].sort()) {
    const collection = collections.get(name)!
    for (const key of collection.keys()) {
      const { revision, text } = collection.entry(key)!
      hash.update(`${name}/${key} ${revision} ${text}\n`)
    }
  }
  return hash.digest('hex')
}
