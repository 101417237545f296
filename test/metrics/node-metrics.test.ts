import { hostname } from 'node:os'
import type { FastifyInstance } from 'fastify'
import { test } from 'tap'
import { startNode } from '../support/node.ts'

async function samples (app: FastifyInstance, name: string): Promise<string[]> {
  return (await app.inject('/metrics')).body.split('\n').filter((line) => line.split(/[{ ]/)[0] === name)
}

test('exports the id, the name and the version of the node', async (t) => {
  for (const [nodeName, label] of [['', hostname()], ['rack "7"', 'rack \\"7\\"']] as const) {
    const { app } = await startNode(t, { nodeName })
    const { id } = (await app.inject('/cluster')).json()
    const { version } = (await app.inject('/health')).json()
    t.strictSame(await samples(app, 'changewell_node_info'), [`changewell_node_info{id="${id}",name="${label}",version="${version}"} 1`])
  }
})

test('exports the configured limits', async (t) => {
  const { app } = await startNode(t, { diskFreeBytesMin: 4096, writesPendingMax: 77 })
  t.strictSame(await samples(app, 'changewell_disk_free_min_bytes'), ['changewell_disk_free_min_bytes 4096'])
  t.strictSame(await samples(app, 'changewell_writes_pending_max'), ['changewell_writes_pending_max 77'])
})

test('exports the same readiness as /readyz', async (t) => {
  const { app } = await startNode(t)
  const state = async (): Promise<unknown[]> => [(await app.inject('/readyz')).statusCode, ...await samples(app, 'changewell_ready')]
  t.strictSame(await state(), [200, 'changewell_ready 1'])
  app.readiness.drain('maintenance')
  t.strictSame(await state(), [503, 'changewell_ready 0'])
  app.readiness.undrain()
  app.readiness.register('test', () => 'fails')
  t.strictSame(await state(), [503, 'changewell_ready 0'])
})
