import { spawnSync } from 'node:child_process'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { stripVTControlCharacters } from 'node:util'
import { test } from 'tap'
import { files, tokenOf } from '../auth/files.ts'
import { program } from '../support/build.ts'
import { freePort } from '../support/free-port.ts'
import { matches } from '../support/matches.ts'
import { startNodeProcess } from '../support/node-process.ts'
import { project } from '../support/project.ts'
import { without, type Program } from '../support/requirements.ts'
import { tempDir } from '../support/temp-dir.ts'

interface Example {
  command: string
  /** `...` stands for any text. */
  output: string
}

/** Returns the commands after `$` in the code blocks of a page, with their output. */
function examplesOf (page: string): Example[] {
  const blocks = [...page.matchAll(/^```\n(\$ .*?)^```$/gms)].map(([, block]) => block!)
  return blocks.flatMap((block) => block.split(/^\$ /m).slice(1)).map((text) => {
    const [, command = '', output = ''] = /^((?:[^\n]*\\\n)*[^\n]*)\n(.*)$/s.exec(text)!
    return { command, output }
  })
}

/** Removes the parts of an output that are different on each run, and all white space. */
function normalized (output: string): string {
  return stripVTControlCharacters(output)
    .replace(/\d{4}-\d\d-\d\dT[\d:.]+Z/g, 'TIME')
    .replace(/\d{4}-\d\d-\d\d [\d:.]{12}([+-]\d\d:\d\d)?/g, 'LOCAL')
    .replace(/[\d.]+ [KMGT]iB/g, 'SIZE')
    .replace(/\b[0-9a-f]{16}\b/g, 'ID')
    .replace(/127\.0\.0\.1:\d+/g, 'ADDRESS')
    .replace(/\s+/g, '')
}

function patternOf (output: string): RegExp {
  const parts = normalized(output).split('...').map((part) => part.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&'))
  return new RegExp(`^${parts.join('[^]*')}$`)
}

const separator = '\x1e'

/** An `until` loop of a page never ends if an earlier step has failed. */
const scriptMsMax = 10 * 60_000

const rejectedWrite = [
  'changewell tenants create acme',
  'changewell tenants create acme/production',
  'changewell collections create acme/production/web',
  'changewell put acme/production/web workers 4',
  'changewell put acme/production/web workers 800',
  `curl -H content-type:application/json $CHANGEWELL_URL/tenants/2/consumers -d '${JSON.stringify({
    name: 'web', instance: 'web-1', revision: 4, intervalSeconds: 600, rejected: { revision: 5, reason: 'too many workers' },
  })}'`,
]

const shortTimeout = [
  'for name in acme acme/production acme/production/checkout; do changewell tenants create $name; done',
  'changewell collections create acme/env && changewell collections share acme/env',
  'changewell put acme/env TIMEOUT_MS 250',
  "changewell put acme/env TIMEOUT_MS 25 -m 'Answer faster'",
  'changewell protect acme/production --stages 5%:10m',
]

const sharedTimeout = [
  'changewell tenants create acme && changewell tenants create acme/production',
  'changewell collections create acme/env && changewell collections share acme/env',
  'changewell put acme/env TIMEOUT_MS 250',
]

const gitUser = 'git config --global user.name Ann && git config --global user.email ann@example.com'

const packageAndGit = [
  `mkdir -p lib/node_modules && ln -s '${project}' lib/node_modules/changewell`,
  'export npm_config_prefix=$PWD npm_config_update_notifier=false npm_config_progress=false',
  gitUser,
]

const settingsCollection = ['changewell tenants create acme', 'changewell collections create acme/settings']

interface Page {
  path: string
  tokens: string[]
  section?: string
  end?: string
  setup?: string[]
  needs?: Program[]
  /** Files that the reader saves. Each is a code block that starts with its name in a comment. */
  saved?: string[]
  /** Ports of the programs that the page starts. The test replaces them with free ones. */
  ports?: number[]
}

/** The tutorial needs two users. The other pages use a node without authentication. */
const pages: Page[] = [
  { path: 'docs/concepts/data-model.md', tokens: [], setup: settingsCollection },
  { path: 'docs/concepts/expiry.md', tokens: [], setup: settingsCollection },
  { path: 'docs/concepts/inheritance.md', tokens: [] },
  { path: 'docs/concepts/schemas.md', tokens: [] },
  { path: 'docs/concepts/writes.md', tokens: [], setup: settingsCollection },
  { path: 'docs/operating/access.md', tokens: [] },
  { path: 'docs/operating/adding-roles.md', tokens: [] },
  { path: 'docs/operating/command-line.md', tokens: [] },
  { path: 'docs/operating/troubleshooting.md', tokens: [], setup: rejectedWrite },
  { path: 'docs/operating/secrets.md', tokens: [], end: 'Remove a secret that was stored by mistake' },
  {
    path: 'docs/operating/secrets.md',
    tokens: [],
    section: 'Remove a secret that was stored by mistake',
    setup: ['export CHANGEWELL_TOKEN=$(changewell auth enable)'],
  },
  { path: 'docs/operating/delivery.md', tokens: [] },
  {
    path: 'docs/concepts/rollouts.md', tokens: [], needs: ['prometheus'], saved: ['app.mjs', 'prometheus.yml'], ports: [8081, 8082, 9090],
  },
  { path: 'docs/concepts/requests.md', tokens: [], saved: ['shop.mjs'], ports: [8081, 8082] },
  { path: 'docs/concepts/protection.md', tokens: [], setup: sharedTimeout },
  { path: 'docs/concepts/rings.md', tokens: [], setup: sharedTimeout },
  { path: 'docs/start/getting-started.md', tokens: [] },
  { path: 'docs/start/git.md', tokens: [], setup: [gitUser] },
  { path: 'docs/start/incident.md', tokens: [], setup: shortTimeout },
  { path: 'docs/start/locks.md', tokens: [] },
  { path: 'docs/start/many-services.md', tokens: [], setup: packageAndGit, saved: ['app.mjs'], ports: [8081, 8082] },
  { path: 'docs/concepts/proposals.md', tokens: [] },
  { path: 'docs/start/undo.md', tokens: ['ann', 'bob'] },
]
const policy = { identities: { ann: { read: ['*'], write: ['*'] }, bob: { read: ['acme'], write: ['acme'] } } }

/** Returns one section of a page, after the commands that create its collection. */
function sectionOf (page: string, heading: string): string {
  const setup = `$ changewell tenants create acme
revision 1
$ changewell collections create acme/settings
revision 2
$ keys=$CHANGEWELL_URL/tenants/acme/collections/settings/keys
`
  return `\`\`\`\n${setup}\`\`\`\n${page.split(/^## /m).find((part) => part.startsWith(`${heading}\n`))}`
}

for (const { path, tokens, section, end, setup, needs = [], saved = [], ports = [] } of pages) {
  test(`the examples in ${path} have the documented output on a terminal`, { skip: without(...needs) }, async (t) => {
    const { authTokens, authPolicy } = files(t, { tokens, policy }).config
    const { url } = await startNodeProcess(t, {
      CHANGEWELL_NODE_NAME: 'node-1',
      ...(tokens.length === 0 ? {} : { CHANGEWELL_AUTH_TOKENS: authTokens!, CHANGEWELL_AUTH_POLICY: authPolicy! }),
    })
    let page = readFileSync(join(project, path), 'utf8').replaceAll('localhost:9000', new URL(url).host)
    for (const port of ports) page = page.replace(new RegExp(`\\b${port}\\b`, 'g'), String(await freePort()))
    const [start = ''] = end === undefined ? [page] : page.split(`\n## ${end}\n`)
    const examples = examplesOf(section === undefined ? start : sectionOf(page, section))
    if (setup !== undefined) examples.unshift(...setup.map((command) => ({ command, output: '...' })))
    t.ok(examples.length > 5, `${examples.length} examples`)
    const directory = tempDir(t)
    for (const name of saved) writeFileSync(join(directory, name), new RegExp(`^(?:#|//) ${name}\n(.*?)^\`{3}`, 'ms').exec(page)![1]!)
    mkdirSync(join(directory, 'bin'))
    writeFileSync(join(directory, 'bin/changewell'), `#!/bin/sh\nexec ${process.execPath} ${program()} "$@"\n`, { mode: 0o700 })
    const commands = examples.map(({ command }) => `${command}\nprintf '\\036'\n`).join('')
    writeFileSync(join(directory, 'script'), `stty cols 200\ncurl () { command curl -s "$@"; }\n${commands}`)
    const { stdout, stderr, status, error } = spawnSync('script', ['--quiet', '--command', 'bash script', '/dev/null'], {
      cwd: directory,
      encoding: 'utf8',
      timeout: scriptMsMax,
      env: {
        PATH: `${join(directory, 'bin')}:${process.env.PATH}`,
        CHANGEWELL_URL: url,
        HOME: directory,
        ANN: tokenOf('ann'),
        BOB: tokenOf('bob'),
      },
    })
    const outputs = (stdout ?? '').split(separator)
    if (error !== undefined || status !== 0) {
      const transcript = outputs.map((output, index) => `$ ${examples[index]?.command ?? ''}\n${output}`).join('')
      t.fail(`the script did not finish: ${error?.message ?? stderr}`, { output: stripVTControlCharacters(transcript).replaceAll('\r', '') })
      return
    }
    examples.forEach((example, index) => matches(t, normalized(outputs[index] ?? ''), patternOf(example.output), example.command))
  })
}
