/*
 * The least that a Node.js server must do for the suite `delivery`. A GET opens a stream, and a PUT goes to all
 * streams. It stores and checks nothing. The argument is the folder with the certificates.
 */
import { readFileSync } from 'node:fs'
import { createServer } from 'node:https'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'

const [cert, key, ca] = ['server.pem', 'server.key', 'ca.pem'].map((name) => readFileSync(join(process.argv[2], name)))
const streams = new Set()

const server = createServer({ cert, key, ca, requestCert: true, keepAliveTimeout: 0 }, async (request, response) => {
  const { method, url, socket } = request
  if (method === 'GET') {
    streams.add(socket.once('close', () => streams.delete(socket)))
    return response.write('\n')
  }
  const line = `${url} ${await text(request)}\n`
  response.end()
  if (method !== 'PUT') return
  const chunk = Buffer.from(`${Buffer.byteLength(line).toString(16)}\r\n${line}\r\n`)
  for (const stream of streams) stream.write(chunk)
})
server.listen(0, '127.0.0.1', () => process.stdout.write(`port ${server.address().port}\n`))
