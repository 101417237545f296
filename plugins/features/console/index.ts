import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import routes from './routes.ts'

/** Serves the console, the manual, and the command as one file. */
async function webConsole (app: FastifyInstance): Promise<void> {
  app.seams.routes.push({ plugin: routes })
}

export default fp(webConsole, { name: 'console', fastify: '5.x', dependencies: ['seams'] })
