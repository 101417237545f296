import assert from 'node:assert/strict'
import type { FastifyBaseLogger } from 'fastify'
import type { Test } from 'tap'
import type { Config } from '../../app/config.ts'
import { startNode, type TestNode } from '../support/node.ts'

export type Credentials = { authorization: string }

export function withSecret (secret: string): Credentials {
  return { authorization: `Bearer ${secret}` }
}

export interface SecuredNode {
  node: TestNode
  /** The first token. */
  admin: Credentials
  /** Creates a token. `body` contains its rights and its lifetime. */
  create: (name: string, body: object, creator?: Credentials) => Promise<Credentials>
}

/**
 * Starts a node and switches authentication on.
 *
 * @param caller is required if the settings contain files
 */
export async function secure (
  t: Test, config: Partial<Config> = {}, { caller, logger }: { caller?: Credentials, logger?: FastifyBaseLogger } = {}
): Promise<SecuredNode> {
  const node = await startNode(t, config, logger)
  async function issue (path: string, body: object, creator?: Credentials): Promise<Credentials> {
    const response = await node.post(path, body, creator)
    assert.equal(response.status, 201, response.text)
    return withSecret(response.body.secret)
  }
  const admin = await issue('/auth/enable', {}, caller)
  return { node, admin, create: (name, body, creator = admin) => issue('/tokens', { name, ...body }, creator) }
}
