import { Help } from 'commander'
import { clientSettings, settings } from '../../../app/config.ts'
import { expected, variableName, type Setting, type Settings } from '../../../app/read-settings.ts'

interface Row {
  variable: string
  defaultValue: string
  values: string
  /** The allowed values of an enum and the default value, together in brackets. */
  note: string
  description: string
}

/** Maps the first setting of each section to the title of the section. */
const sections: Partial<Record<keyof typeof settings, string>> = {
  host: 'Client connections',
  peerHost: 'Peer connections',
  nodeName: 'Cluster and discovery',
  dataDir: 'Data and logs',
  authHtpasswd: 'Access control',
  bodyBytesMax: 'Requests',
  pageChangesMax: 'Change feed',
  writesPendingMax: 'Writes',
  cacheBytesMax: 'Storage and replication',
}

/**
 * Lists settings as plain text, for the help of a command.
 *
 * @param help wraps the descriptions
 */
export function settingsTable (part: Settings = settings, help = new Help()): string {
  const width = Math.max(...Object.keys(part).map((name) => variableName(name).length))
  return sectionsOf(part).map(([title, section]) => {
    const lines = rowsOf(section).map(({ variable, description, note }) => (
      `${help.formatItem(variable, width, `${description}${note}`, help)}\n`))
    return `${title}:\n${lines.join('')}`
  }).join('\n')
}

/** Generates docs/reference/settings.md. */
export function settingsPage (): string {
  return [
    '# Settings',
    '',
    'All settings are environment variables. A node reads them when it starts. The node does not start if a value is invalid,',
    'or if a variable begins with `CHANGEWELL_` but is not a setting. The error lists all these variables. Numbers are',
    'integers in the unit of the default. Nodes and commands ignore the variables that Kubernetes sets for a Service, such as',
    '`CHANGEWELL_PORT=tcp://10.96.0.7:9000`.',
    '',
    ...sectionsOf(settings).flatMap(([title, part]) => [`## ${title}`, '', ...markdownTable(part), '']),
    '## Command line',
    '',
    'Commands that call a node, such as `changewell member`, read these settings. Order of precedence: command-line options, these',
    'variables, and the [profile](../operating/command-line.md#connect-to-a-cluster) of `changewell login`.',
    '',
    ...markdownTable(clientSettings),
    '',
    'This page is generated from `app/config.ts` by `npm run docs`.',
    '',
  ].join('\n')
}

function markdownTable (part: Settings): string[] {
  return [
    '| variable | default | values | description |',
    '| --- | --- | --- | --- |',
    ...rowsOf(part).map(({ variable, defaultValue, values, description }) => (
      `| \`${variable}\` | ${defaultValue} | ${values} | ${description} |`)),
  ]
}

/** Splits the settings into sections, in order. */
function sectionsOf (all: Settings): [title: string, part: Settings][] {
  const found: [string, Settings][] = []
  for (const [name, setting] of Object.entries(all)) {
    const title = sections[name as keyof typeof sections]
    if (title !== undefined) found.push([title, {}])
    found.at(-1)![1][name] = setting
  }
  return found
}

function rowsOf (part: Settings): Row[] {
  return Object.entries(part).map(([name, setting]) => ({
    variable: variableName(name),
    defaultValue: formatDefault(setting),
    // The column is empty for strings, because they accept any value.
    values: expected(setting).replace(/^(an integer from|one of) /, '').replace(/^a .*string$/, ''),
    note: formatNote(setting),
    description: setting.description ?? '',
  }))
}

function formatNote (setting: Setting): string {
  const hasDefault = setting.default !== '' && setting.default !== null
  const notes = [...setting.enum === undefined ? [] : [setting.enum.join(', ')], ...hasDefault ? [`default: ${formatDefault(setting)}`] : []]
  return notes.length === 0 ? '' : ` (${notes.join('; ')})`
}

function formatDefault (setting: Setting): string {
  if (setting.default === '' || setting.default === null) return 'none'
  if (setting.unit === undefined) return String(setting.default)
  if (setting.unit !== 'bytes') return `${setting.default} ${setting.unit}`
  const value = Number(setting.default)
  if (value < 1024 || value % 1024 !== 0) return `${value} bytes`
  return value % 1024 ** 2 === 0 ? `${value} (${value / 1024 ** 2} MiB)` : `${value} (${value / 1024} KiB)`
}
