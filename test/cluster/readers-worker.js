/* Opens streams with mutual TLS. Posts a message when all are open, and another one when all have got `last-key`. */
import { connect, createSecureContext } from 'node:tls'
import { parentPort, workerData } from 'node:worker_threads'

const { port, credentials, count } = workerData
const secureContext = createSecureContext(credentials)

/** Just below the limit of the node for concurrent handshakes. */
const concurrency = 250

let unopened = count
let waiting = count

async function open () {
  const socket = connect({ host: '127.0.0.1', port, secureContext })
  socket.write('GET /changes?since=now&tenant=t HTTP/1.1\r\nhost: localhost\r\naccept: application/x-ndjson\r\n\r\n')
  const isOpen = await new Promise((resolve) => {
    socket.on('error', () => {}).once('data', () => resolve(true)).once('close', () => resolve(false))
  })
  // On a busy machine, a handshake can exceed its timeout.
  if (!isOpen) return open()
  socket.on('data', (chunk) => {
    if (!chunk.includes('last-key')) return
    waiting--
    if (waiting === 0) parentPort.postMessage('delivered')
  })
}

await Promise.all(Array.from({ length: concurrency }, async () => {
  while (unopened > 0) {
    unopened--
    await open()
  }
}))
parentPort.postMessage('open')
