// Runs inside a node (`--import`), and measures the CPU time of the main thread between two turns of the event loop.
// Other programs affect CPU time much less than elapsed time. Each request to the probe's port gets the longest time in
// milliseconds since the previous request.
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'

const cpuMs = () => parseInt(readFileSync('/proc/thread-self/schedstat', 'latin1')) / 1e6

let last = cpuMs()
let longest = 0

function measure () {
  const now = cpuMs()
  longest = Math.max(longest, now - last)
  last = now
}

setInterval(measure, 1).unref()
createServer((_request, response) => {
  measure()
  response.end(String(longest))
  longest = 0
}).listen(Number(process.env.PROBE_PORT), '127.0.0.1').unref()
