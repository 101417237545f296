import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import { DiscoveryError } from '../../discovery/provider.ts'
import { createDiscovery, type Discovery } from './discovery.ts'
import { openProvider, type DiscoverySettings } from './open-provider.ts'
import { readOverride } from './override.ts'

declare module 'fastify' {
  interface FastifyInstance {
    discovery: Discovery
  }
}

/** Opens the provider selected by CHANGEWELL_DISCOVERY. */
async function discovery (app: FastifyInstance, options: Pick<DiscoverySettings, 'kubernetesServer'>): Promise<void> {
  const { config } = app
  const override = readOverride(config.advertise)
  const provider = await openProvider({ ...config, ...options }, app.log)
  if (config.removeGoneSeconds > 0 && provider.isGone === undefined) {
    await provider.close()
    throw new DiscoveryError('DISCOVERY_SETTINGS', `CHANGEWELL_REMOVE_GONE_SECONDS is ${config.removeGoneSeconds}, but the ` +
      `discovery provider ${provider.name} cannot detect lost nodes. Unset this setting, and remove members with changewell member remove.`)
  }
  const discovery = createDiscovery(provider, override, app.log)
  app.decorate('discovery', discovery)
  app.addHook('onClose', () => discovery.close())
}

export default fp(discovery, { name: 'discovery', fastify: '5.x' })
