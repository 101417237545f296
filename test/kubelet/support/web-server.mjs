/* A web service that needs three seconds to start. It responds with GREETING, and FAULT makes it misbehave. */
import { createServer } from 'node:http'

const { GREETING, FAULT } = process.env
console.log(`starting with the greeting ${GREETING} and the fault ${FAULT}`)

const crash = () => { throw new Error('bad value') }
if (FAULT === 'crash') crash()
if (FAULT === 'late-crash') setTimeout(crash, 8000)
const leaked = []
if (FAULT === 'leak') setInterval(() => leaked.length < 40 && leaked.push(Buffer.alloc(20e6, 1)), 300)

const server = createServer((_, response) => {
  if (FAULT !== 'hang') response.writeHead(FAULT === 'unready' ? 503 : 200).end(GREETING)
})
setTimeout(() => server.listen(8080), 3000)
process.on('SIGTERM', () => server.close(() => process.exit()))
