import { Ajv, type ErrorObject, type SchemaObject } from 'ajv'
import { envSchema } from 'env-schema'
import { originFault, originsOf } from '../plugins/http/cors/origins.ts'
import { clientSettings, settings, type Config } from './config.ts'
import { checkVariables, SettingsError, textsOf, type Environment, type Setting } from './read-settings.ts'

const ajv = new Ajv({
  allErrors: true,
  coerceTypes: true,
  useDefaults: true,
  // The settings have keywords of their own, such as `unit`.
  strictSchema: false,
  // These two options shorten the start.
  validateSchema: false,
  code: { optimize: false },
})

/**
 * Reads the settings of a node from the environment.
 *
 * @throws {SettingsError} listing every invalid or unknown CHANGEWELL_ variable
 */
export function loadConfig (environment: Environment = process.env): Config {
  const config = validate(environment)
  const origins = originsOf(config.allowedOrigins).map(originFault).filter((fault) => fault !== null)
  const faults = [...portClashes(config), ...origins.map((fault) => `CHANGEWELL_ALLOWED_ORIGINS: ${fault}`)]
  if (config.nodeName.length > 300 || /^[0-9a-f]{16}$/.test(config.nodeName)) {
    faults.push('CHANGEWELL_NODE_NAME: use at most 300 characters, and not the format of a node id (16 hex digits).')
  }
  if (faults.length > 0) throw new SettingsError(faults)
  return config
}

function validate (environment: Environment): Config {
  const data = textsOf(settings, environment)
  const schema = schemaFor(data)
  let config: Config | undefined
  let rejected: string[] = []
  try {
    config = envSchema<Config>({ schema, data, env: false, ajv })
  } catch (error) {
    const { errors } = error as { errors?: ErrorObject[] }
    if (errors === undefined) throw error
    rejected = errors.map(({ instancePath }) => instancePath.slice(1))
  } finally {
    ajv.removeSchema(schema)
  }
  checkVariables(settings, environment, clientSettings, rejected)
  return config!
}

/** Has rules only for the settings that are set, because compiling all rules would delay the start. */
function schemaFor (texts: Record<string, string>): SchemaObject {
  const properties = Object.entries<Setting>(settings)
    .map(([name, setting]) => [name, name in texts ? setting : { default: setting.default }])
  return { type: 'object', properties: Object.fromEntries(properties) }
}

/** Finds listeners with the same address and port. */
function portClashes ({ host, port, httpHost, httpPort, healthPort, peerHost, peerPort }: Config): string[] {
  const listeners = [
    { at: `${host}:${port}`, port, setting: 'CHANGEWELL_PORT' },
    { at: `${peerHost}:${peerPort}`, port: peerPort, setting: 'CHANGEWELL_PEER_PORT' },
    { at: `${httpHost}:${httpPort}`, port: httpPort, setting: 'CHANGEWELL_HTTP_PORT' },
    { at: `${host}:${healthPort}`, port: healthPort, setting: 'CHANGEWELL_HEALTH_PORT' },
  ].filter((listener) => listener.port !== null && listener.port !== 0)
  return listeners.flatMap(({ at, setting }, index) => {
    const first = listeners.slice(0, index).find((other) => other.at === at)
    return first === undefined ? [] : [`${first.setting} and ${setting}: both use ${at}. Change one of the ports.`]
  })
}
