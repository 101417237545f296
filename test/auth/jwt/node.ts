import assert from 'node:assert/strict'
import pino from 'pino'
import type { Test } from 'tap'
import type { Config } from '../../../app/config.ts'
import { startNode, type ApiResponse, type TestNode } from '../../support/node.ts'
import { bearer, files } from '../files.ts'

export const admin = bearer('root')

export function withToken (token: string): { authorization: string } {
  return { authorization: `Bearer ${token}` }
}

export interface JwtNode {
  node: TestNode
  /** The log records from the level `info`. */
  logs: Array<Record<string, any>>
  setIssuer: (name: string, settings: object) => Promise<void>
  setRule: (subject: string, rights: object) => Promise<void>
  whoami: (token: string) => Promise<ApiResponse>
}

/** Starts a node with the administrator `root`, and the key `a` in `acme/settings`. It has no policy file. */
export async function startJwtNode (t: Test, overrides: Partial<Config> = {}): Promise<JwtNode> {
  const logs: JwtNode['logs'] = []
  const logger = pino({ level: 'info' }, { write: (line) => { logs.push(JSON.parse(line)) } })
  const node = await startNode(t, { ...files(t, { tokens: ['root'] }).config, authFailuresMax: 1000, ...overrides }, logger)
  const put = async (path: string, body: object): Promise<void> => {
    const { status, text } = await node.put(path, body, admin)
    assert.ok(status < 300, text)
  }
  await node.post('/tenants', { name: 'acme' }, admin)
  await node.post('/tenants/acme/collections', { name: 'settings' }, admin)
  await put('/tenants/acme/collections/settings/keys/a', { data: 1 })
  return {
    node,
    logs,
    setIssuer: (name, settings) => put(`/issuers/${name}`, settings),
    setRule: (subject, rights) => put(`/rules/${encodeURIComponent(subject)}`, rights),
    whoami: (token) => node.get('/whoami', withToken(token)),
  }
}
