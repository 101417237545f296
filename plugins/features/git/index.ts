import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import leftOut from './routes/left-out.ts'
import marks from './routes/marks.ts'

/** Remembers the folders that `changewell apply` has stored, and compares them with the data. */
async function git (app: FastifyInstance): Promise<void> {
  app.seams.routes.push({ plugin: marks }, { plugin: leftOut })
}

export default fp(git, { name: 'git', fastify: '5.x', dependencies: ['seams'] })
