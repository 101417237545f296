import { completeProvider } from '../../discovery/address-list.ts'
import { openChecked } from '../../discovery/checked-provider.ts'
import {
  DiscoveryError, type DiscoveryLogger, type OpenProvider, type Provider,
} from '../../discovery/provider.ts'
import { importUserModule, isModulePath, type UserModule } from '../../lib/user-module.ts'

/** Settings for the selection of a provider, and the settings of the built-in providers. */
export interface DiscoverySettings {
  discovery: string
  discoveryOptions: string
  join: string
  peers: string
  kubernetesNamespace: string
  kubernetesSelector: string
  kubernetesPortName: string
  kubernetesLease: string
  kubernetesPod: string
  kubernetesServiceAccountDir: string
  /** The URL of the API server, or null outside of a pod. */
  kubernetesServer?: string | null
}

type Opener = (settings: DiscoverySettings, logger: DiscoveryLogger) => Promise<Provider>

/** The built-in providers. A provider is loaded only if it is selected. */
const builtIn: Record<string, Opener> = {
  raw: async ({ join, peers }, logger) => (await import('../../discovery/raw.ts')).default({
    settings: { join, peers }, logger,
  }),
  kubernetes: async (settings, logger) => (await import('../../discovery/kubernetes.ts')).default({
    settings: {
      namespace: settings.kubernetesNamespace,
      selector: settings.kubernetesSelector,
      portName: settings.kubernetesPortName,
      lease: settings.kubernetesLease,
      pod: settings.kubernetesPod,
      serviceAccountDir: settings.kubernetesServiceAccountDir,
      server: settings.kubernetesServer ?? null,
    },
    logger,
  }),
}

/**
 * Opens the selected provider: a built-in one, an installed package, or a module path.
 *
 * @throws DiscoveryError
 */
export async function openProvider (settings: DiscoverySettings, logger: DiscoveryLogger): Promise<Provider> {
  const { discovery: name, join, peers } = settings
  if (peers !== '' && join !== '') throw settingsError('CHANGEWELL_PEERS and CHANGEWELL_JOIN are both set. Unset CHANGEWELL_JOIN.')
  if (peers !== '' && name !== 'raw') {
    throw settingsError(`CHANGEWELL_PEERS is set, but CHANGEWELL_DISCOVERY is ${name}, which finds the nodes itself. Unset one of the two.`)
  }
  if (name !== 'raw' && join !== '') {
    throw settingsError(`CHANGEWELL_JOIN is ${join}, but CHANGEWELL_DISCOVERY is ${name}, which ignores this setting. Unset CHANGEWELL_JOIN, or ` +
      'unset CHANGEWELL_DISCOVERY to join these addresses.')
  }
  if (Object.hasOwn(builtIn, name)) return await openChecked(name, () => builtIn[name]!(settings, logger))
  const open = await load(name)
  const options = optionsOf(settings.discoveryOptions)
  return await openChecked(name, async () => completeProvider(name, await open({ settings: options, logger })))
}

async function load (name: string): Promise<OpenProvider> {
  const isPath = isModulePath(name)
  let module: UserModule
  try {
    module = await importUserModule(name)
  } catch (error) {
    throw settingsError(`CHANGEWELL_DISCOVERY is ${name}, which cannot be loaded: ${(error as Error).message}. Set it to ` +
      `${Object.keys(builtIn).join(', ')}, the name of an installed package (npm install ${isPath ? 'NAME' : name}), ` +
      'or a module path that starts with / or ./.', error)
  }
  if (typeof module.main === 'function') return module.main as OpenProvider
  throw settingsError(`CHANGEWELL_DISCOVERY is ${name}, but its default export is not a function. ` +
    'See docs/operating/discovery.md.')
}

function optionsOf (text: string): Readonly<Record<string, unknown>> {
  if (text.trim() === '') return {}
  try {
    const options = JSON.parse(text) as unknown
    if (typeof options === 'object' && options !== null && !Array.isArray(options)) return options as Record<string, unknown>
  } catch (error) {
    throw settingsError(`CHANGEWELL_DISCOVERY_OPTIONS is invalid JSON: ${(error as Error).message}`, error)
  }
  throw settingsError('CHANGEWELL_DISCOVERY_OPTIONS is not a JSON object, such as {"url":"http://127.0.0.1:8500"}')
}

function settingsError (message: string, cause?: unknown): DiscoveryError {
  return new DiscoveryError('DISCOVERY_SETTINGS', message, { cause })
}
