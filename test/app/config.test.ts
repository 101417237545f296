import { test } from 'tap'
import { loadConfig } from '../../app/config-loader.ts'
import { configDirectory, loadCallSettings, settings } from '../../app/config.ts'
import { SettingsError, variableName, type Setting } from '../../app/read-settings.ts'
import { matches } from '../support/matches.ts'

function faultsOf (environment: Record<string, string>): readonly string[] {
  try {
    loadConfig(environment)
  } catch (error) {
    if (error instanceof SettingsError) return error.faults
    throw error
  }
  return []
}

test('returns the defaults for an empty environment', async (t) => {
  const config = loadConfig({ PATH: '/bin', changewell_port: '1' })
  matches(t, config, { host: '127.0.0.1', port: 9000, dataDir: './data', logLevel: 'info', bodyBytesMax: 4_194_304 })
  t.strictSame(Object.keys(config), Object.keys(settings))
})

test('accepts the default of every setting as an explicit value', async (t) => {
  const set = Object.entries(loadConfig({})).filter(([, value]) => value !== null)
  const defaults = set.map(([name, value]) => [variableName(name), String(value)])
  t.strictSame(loadConfig(Object.fromEntries(defaults)), loadConfig({}))
})

test('the environment variable of a setting is in upper case with underscores', async (t) => {
  t.equal(variableName('dataDir'), 'CHANGEWELL_DATA_DIR')
  t.equal(variableName('eventLoopDelayMsMax'), 'CHANGEWELL_EVENT_LOOP_DELAY_MS_MAX')
})

test('a node ignores the settings of client commands', async (t) => {
  t.strictSame(loadConfig({ CHANGEWELL_URL: 'x', CHANGEWELL_TOKEN: 'x', CHANGEWELL_CALL_CA: '/nowhere' }), loadConfig({}))
})

test('stores profiles in the directory of the XDG specification', async (t) => {
  t.equal(configDirectory({ XDG_CONFIG_HOME: '/x', HOME: '/home/ann' }), '/x/changewell')
  t.equal(configDirectory({ XDG_CONFIG_HOME: 'relative', HOME: '/home/ann' }), '/home/ann/.config/changewell')
  t.equal(configDirectory({}), null)
})

test('converts values to their types', async (t) => {
  const environment = { CHANGEWELL_PORT: '0', CHANGEWELL_DATA_DIR: '/var/lib/a b', CHANGEWELL_LOG_LEVEL: 'silent' }
  matches(t, loadConfig(environment), { port: 0, dataDir: '/var/lib/a b', logLevel: 'silent' })
})

test('accepts only plain integers in the range of the setting', async (t) => {
  for (const port of ['12abc', '1e3', '', ' 5', '5 ', '0x10', '+5', '-1', '1.0', '007', '65536', 'Infinity', '٣']) {
    t.strictSame(faultsOf({ CHANGEWELL_PORT: port }),
      [`CHANGEWELL_PORT: expected an integer from 0 to 65535, got ${JSON.stringify(port)}.`])
  }
})

test('accepts only the listed values of a setting', async (t) => {
  t.strictSame(faultsOf({ CHANGEWELL_LOG_LEVEL: 'INFO' }),
    ['CHANGEWELL_LOG_LEVEL: expected one of fatal, error, warn, info, debug, trace, silent, got "INFO".'])
  t.strictSame(faultsOf({ CHANGEWELL_DATA_DIR: ' ' }), ['CHANGEWELL_DATA_DIR: expected a non-empty string, got " ".'])
})

test('explains unwanted syntax from an environment file', async (t) => {
  const quotes = 'Remove the quotes around it. Docker does not remove quotes in a file for --env-file.'
  const lineEnding = 'It ends with a carriage return. Save the environment file with Unix line endings (LF).'
  const expansion = 'Replace the variable with its value. Only a shell expands variables.'
  const strings = Object.entries(settings).filter(([, { type, isJson }]: [string, Setting]) => type === 'string' && isJson !== true)
  t.ok(strings.length > 20)
  for (const [name, { allowsWhiteSpace }] of strings as [string, Setting][]) {
    const variable = variableName(name)
    for (const [value, fix] of Object.entries({
      '"/var/lib/x"': quotes,
      "'/var/lib/x'": quotes,
      '"/var/lib/x"\r': lineEnding,
      '/var/lib/x\r': lineEnding,
      '~/x': 'Replace ~ with the path of the home directory. Only a shell expands ~.',
      '$HOME/x': expansion,
      // eslint-disable-next-line no-template-curly-in-string
      '${HOME}/x': expansion,
      ...allowsWhiteSpace !== true && {
        '/var/lib/x ': 'Remove the white space at its start or end.',
        ' /var/lib/x': 'Remove the white space at its start or end.',
        '/var/\tlib': 'Remove its control characters.',
      },
    })) t.strictSame(faultsOf({ [variable]: value }), [`${variable}: invalid value. ${fix}`])
  }
  t.strictSame(faultsOf({ CHANGEWELL_PORT: '"9000"' }), [`CHANGEWELL_PORT: expected an integer from 0 to 65535, got "\\"9000\\"". ${quotes}`])
  t.strictSame(faultsOf({ CHANGEWELL_HTTP2: 'true\r' }), [`CHANGEWELL_HTTP2: expected true or false, got "true\\r". ${lineEnding}`])
  t.strictSame(faultsOf({ CHANGEWELL_DISCOVERY_OPTIONS: '{\n  "a": "b"\n}\n' }), [])
  t.throws(() => loadCallSettings({ CHANGEWELL_TOKEN: '"secret"' }), { message: /^(?!.*secret).*CHANGEWELL_TOKEN: invalid value/s })
})

test('reports all errors at once', async (t) => {
  t.equal(faultsOf({ CHANGEWELL_PORT: 'x', CHANGEWELL_TAGS_MAX: '-1', CHANGEWELL_NONSENSE: '1' }).length, 3)
  t.throws(() => loadConfig({ CHANGEWELL_PORT: 'x', CHANGEWELL_HOST: '' }), /CHANGEWELL_HOST: .* got ""[^]*CHANGEWELL_PORT: .* got "x"/)
})

test('rejects unknown variables, and suggests similar names', async (t) => {
  t.strictSame(faultsOf({ CHANGEWELL_PROT: '9000' }), ['CHANGEWELL_PROT: unknown setting. Did you mean CHANGEWELL_PORT?'])
  t.strictSame(faultsOf({ CHANGEWELL_BODY_BYTE_MAX: '9000' }),
    ['CHANGEWELL_BODY_BYTE_MAX: unknown setting. Did you mean CHANGEWELL_BODY_BYTES_MAX?'])
  t.strictSame(faultsOf({ CHANGEWELL_: '1', CHANGEWELL_SOMETHING_ELSE: '1' }),
    ['CHANGEWELL_: unknown setting.', 'CHANGEWELL_SOMETHING_ELSE: unknown setting.'])
})

/** The variables that a kubelet sets for a Service with one named port. */
function serviceVariables (service: string, ip: string, protocol: string): Record<string, string> {
  const name = service.toUpperCase().replaceAll('-', '_')
  const url = `${protocol}://${ip.includes(':') ? `[${ip}]` : ip}:8443`
  const link = `${name}_PORT_8443_${protocol.toUpperCase()}`
  return {
    [`${name}_SERVICE_HOST`]: ip,
    [`${name}_SERVICE_PORT`]: '8443',
    [`${name}_SERVICE_PORT_HTTP_2`]: '8443',
    [`${name}_PORT`]: url,
    [link]: url,
    [`${link}_PROTO`]: protocol,
    [`${link}_PORT`]: '8443',
    [`${link}_ADDR`]: ip,
  }
}

test('ignores the variables that Kubernetes sets for a Service', async (t) => {
  for (const suffix of ['', '-peer', '-peers', '-health', '-http', '-0', '-service', '-service-port', '-token', '-a--b']) {
    for (const [ip, protocol] of [['10.96.0.7', 'tcp'], ['fd00:10:96::a', 'udp'], ['fd00::', 'sctp']] as const) {
      const environment = serviceVariables(`changewell${suffix}`, ip, protocol)
      t.strictSame(loadConfig(environment), loadConfig({}))
      t.strictSame(loadCallSettings(environment), loadCallSettings({}))
    }
  }
})

test('reads settings and reports mistakes beside the variables of a Service', async (t) => {
  const service = serviceVariables('changewell', '10.96.0.7', 'tcp')
  t.equal(loadConfig({ ...service, CHANGEWELL_PORT: '9005' }).port, 9005)
  for (const [name, value] of Object.entries({
    CHANGEWELL_PROT: '9000',
    CHANGEWELL_PORT: 'tcp://localhost',
    CHANGEWELL_PEERS_PORT: '9001',
    CHANGEWELL_PEER_SERVICE_PORT: '9001',
    CHANGEWELL_PEER_SERVICE_HOST: 'cw-1',
    CHANGEWELL_ULR: 'tcp://10.96.0.7:9000',
  })) t.strictSame(faultsOf({ ...service, [name]: value }).map((fault) => fault.split(':')[0]), [name])
})

test('rejects the same address for two listeners', async (t) => {
  t.strictSame(faultsOf({ CHANGEWELL_PORT: '9005', CHANGEWELL_HTTP_PORT: '9005', CHANGEWELL_HEALTH_PORT: '9005' }), [
    'CHANGEWELL_PORT and CHANGEWELL_HTTP_PORT: both use 127.0.0.1:9005. Change one of the ports.',
    'CHANGEWELL_PORT and CHANGEWELL_HEALTH_PORT: both use 127.0.0.1:9005. Change one of the ports.',
  ])
  t.strictSame(faultsOf({ CHANGEWELL_PORT: '9001' }),
    ['CHANGEWELL_PORT and CHANGEWELL_PEER_PORT: both use 127.0.0.1:9001. Change one of the ports.'])
  const free = { CHANGEWELL_PORT: '0', CHANGEWELL_PEER_PORT: '0', CHANGEWELL_HEALTH_PORT: '0' }
  t.strictSame(faultsOf(free), [])
  t.strictSame(faultsOf({ CHANGEWELL_PORT: '9001', CHANGEWELL_PEER_HOST: '127.0.0.2' }), [])
})

test('rejects allowed origins that browsers never send', async (t) => {
  const faults = (origins: string) => faultsOf({ CHANGEWELL_ALLOWED_ORIGINS: origins })
  t.strictSame(faults('https://console.example.com, http://localhost:3000,http://[::1]:8080'), [])
  for (const wrong of ['*', 'https://*.example.com', 'console.example.com', 'localhost:3000', 'null', 'file:///a', 'ws://a.example']) {
    t.strictSame(faults(`http://localhost,${wrong}`), [
      `CHANGEWELL_ALLOWED_ORIGINS: "${wrong}" is not an origin. Use scheme://host[:port], such as https://console.example.com.`,
    ])
  }
  for (const almost of ['https://a.example/', 'https://A.example', 'https://a.example:443', 'https://a.example/app?b#c', 'https://me@a.example']) {
    t.strictSame(faults(almost), [`CHANGEWELL_ALLOWED_ORIGINS: "${almost}" is not an origin. Use https://a.example.`])
  }
})

test('rejects a node name that looks like a node id', async (t) => {
  matches(t, faultsOf({ CHANGEWELL_NODE_NAME: '0123456789abcdef' }), [/not the format of a node id/])
  t.strictSame(faultsOf({ CHANGEWELL_NODE_NAME: 'changewell-0' }), [])
})

test('keeps the queue file below 2 GiB, the maximum that Node.js can read', (t) => {
  const most = (bytes: number) => loadConfig({ CHANGEWELL_QUEUE_BYTES_MAX: `${bytes}` })
  t.throws(() => most(512 * 1024 * 1024 + 1), SettingsError)
  // The queue file grows to at most twice the size of the queued writes, plus 1 MiB and one block. In the worst
  // case, this block contains all queued writes.
  t.ok(3 * most(512 * 1024 * 1024).queueBytesMax + 16 * 1024 * 1024 < 2 ** 31)
  t.end()
})
