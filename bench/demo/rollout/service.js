/* A service that knows nothing of Changewell. It is plain JavaScript, so that it starts quickly. */
import { createServer } from 'node:http'

const timeZone = process.env.TIME_ZONE

const server = createServer((request, response) => response.end(timeZone))
server.keepAliveTimeout = 0
server.listen(0, '127.0.0.1', () => process.stdout.write(`listening ${server.address().port} ${timeZone}\n`))

// Only this job uses the value. It throws a RangeError for an unknown time zone.
setInterval(() => process.stdout.write(`report of ${new Date().toLocaleString('en', { timeZone })}\n`), 10_000)
