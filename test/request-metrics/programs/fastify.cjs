const { setTimeout: sleep } = require('node:timers/promises')

async function main () {
  const app = require('fastify')()
  await app.register(require('fastify-metrics'), { endpoint: '/metrics' })
  for (const path of ['/health', '/up']) app.get(path, () => 'ok')
  app.get('/status/:code', (request, reply) => reply.code(Number(request.params.code)).send('done'))
  app.get('/slow', () => sleep(1200, 'done'))
  await app.listen({ host: '127.0.0.1', port: Number(process.env.PORT) })
}

const cluster = require('node:cluster')
if (cluster.isPrimary && process.env.WORKERS) {
  for (let i = 0; i < Number(process.env.WORKERS); i++) cluster.fork()
} else {
  main()
}
