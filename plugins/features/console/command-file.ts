import { createHash } from 'node:crypto'
import { existsSync, readFileSync } from 'node:fs'
import type { FastifyInstance, RouteShorthandOptions } from 'fastify'
import { builtFile } from '../../../lib/built-file.ts'

const name = 'changewell.mjs'

/** The output of tools/build-command.js. It does not exist if the node runs from its TypeScript sources. */
const path = builtFile(name)

/** Serves the command as one file, and its checksum in the format of `sha256sum`. */
export function commandFileRoutes (app: FastifyInstance, options: RouteShorthandOptions): void {
  if (!existsSync(path)) return
  // An upgrade can replace the file while the node still runs the earlier version.
  const content = readFileSync(path)
  let checksum: string | undefined
  const headers = { 'cache-control': 'no-cache', 'x-content-type-options': 'nosniff' }

  // With this type, a browser saves the file, and no page can load it as a script.
  app.get(`/${name}`, options, async (_request, reply) => reply.headers(headers).type('application/octet-stream').send(content))
  app.get(`/${name}.sha256`, options, async (_request, reply) => {
    checksum ??= createHash('sha256').update(content).digest('hex')
    return reply.headers(headers).type('text/plain').send(`${checksum}  ${name}\n`)
  })
}
