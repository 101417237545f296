/* Uses a marked secret in every way, and then searches every place for it. Other markers prove each search. */
import assert from 'node:assert/strict'
import { existsSync, mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { test } from 'tap'
import { start, type RunningCommand } from '../../app/command.ts'
import { bearer, tokenOf } from '../../auth/files.ts'
import { program } from '../../support/build.ts'
import { without } from '../../support/requirements.ts'
import { tempDir } from '../../support/temp-dir.ts'
import { waitFor } from '../../support/wait-for.ts'
import { addConsole, openPage } from '../page.ts'
import { startObservedCluster } from './observed-cluster.ts'
import { contains, filesContaining, rowsOf } from './search.ts'

const secret = 'q7secretx4k9w2m5z8'
/** A value that is not sealed. */
const plain = 'j3plainv6n1r8t4y7'
/** A name, for the places that never have values. */
const label = 'h5labeld2f9g6b3'

/** A new command must appear in this list, or in the test. */
const commandsWithoutValues = [
  'status', 'slow', 'settings', 'login', 'logout', 'whoami', 'issuers', 'member', 'certs', 'auth', 'tokens', 'rules', 'checks',
  'leases', 'du', 'lock', 'elect', 'docs', 'completion', 'help', 'protect', 'unprotect', 'freeze', 'unfreeze', 'demo',
]

/** These see only the requests and the disks that the test searches. */
const nodeCommands = ['serve', 'cluster', 'recover']

/** It needs Kubernetes. `test/kubelet/scenarios/controller-access.ts` searches for its secret. */
const controller = 'controller'

test('finds a marker in encoded and compressed data', async (t) => {
  for (const prefix of ['', 'a', 'ab']) {
    const bytes = Buffer.from(`${prefix}${plain}.`)
    const texts = [bytes.toString('base64'), bytes.toString('base64url'), bytes.toString('hex'), JSON.stringify(bytes)]
    const forms = [bytes, Buffer.from(bytes.toString(), 'utf16le'), ...texts.map((text) => Buffer.from(text))]
    const zipped = forms.map((form) => Buffer.concat([Buffer.from('head'), gzipSync(form), Buffer.from('tail')]))
    t.strictSame([...forms, ...zipped].filter((data) => !contains(data, plain) || contains(data, secret)), [])
  }
})

test('keeps the plain text only where the user has asked for it', { skip: without('chromium') }, async (t) => {
  await addConsole()
  const cluster = await startObservedCluster(t, label)
  const home = tempDir(t)
  for (const folder of ['tmp', 'in', 'out']) mkdirSync(join(home, folder))
  const commands: Array<RunningCommand & { line: string }> = []

  /** @param line the arguments for a shell, in which `$env` is the collection of production */
  function begin (line: string, user = 'ann'): RunningCommand {
    const settings = { HOME: home, TMPDIR: join(home, 'tmp'), CHANGEWELL_URL: cluster.url, CHANGEWELL_TOKEN: tokenOf(user) }
    const script = `env=acme/production/env; exec "$0" "$1" ${line}`
    const command = start(t, [process.execPath, program()], settings, { program: ['sh', '-c', script], cwd: home })
    commands.push({ ...command, line })
    return command
  }
  async function succeed (line: string, user?: string): Promise<string> {
    const { code, stdout, stderr } = await begin(line, user).ended
    assert.equal(code, 0, `${line}: ${stderr}`)
    return stdout.trim()
  }
  async function fail (line: string, reason: RegExp, user?: string): Promise<void> {
    const { code, stdout, stderr } = await begin(line, user).ended
    assert.notEqual(code, 0, line)
    assert.match(stdout + stderr, reason)
  }
  const read = async (path: string) => await (await fetch(cluster.url + path, { headers: bearer('ann') })).text()
  const textOf = (path: string) => existsSync(join(home, path)) ? readFileSync(join(home, path), 'utf8') : ''
  const inputs = {
    first: `\ufeff${secret}-first\r\n`,
    bad: `${secret}-bad`,
    proposed: `${secret}-proposed`,
    'app.env': `MOTD=${plain}\nSMTP_PASSWORD=${secret}-import\n`,
    'broken.env': `A_PASSWORD="${secret}\n`,
    'wrapped.env': `A_PASSWORD=\n${secret}\n`,
    'broken.json': `{"A_PASSWORD":${secret}}`,
    'broken.yaml': `A_PASSWORD: *${secret}\n`,
    'tagged.yaml': `A_PASSWORD: !${secret}\n`,
  }
  for (const [name, text] of Object.entries(inputs)) writeFileSync(join(home, 'in', name), text)
  let reports = ''

  await t.test('seals values, also if a check fails', async (t) => {
    await succeed('tenants create acme')
    await succeed(`recipients create acme ${label} --private-key-file key`)
    for (const line of ['watch acme --json', 'watch acme --writes --exec "cat >> messages" --position position']) {
      const { output } = begin(line)
      await waitFor(() => output.stderr.includes('Watching'), 'the start of the watch')
    }
    for (const tenant of ['staging', 'production']) await succeed(`import in/app.env acme/${tenant}/env --seal '*_PASSWORD'`)
    await succeed('put $env DB_PASSWORD --seal - < in/first')
    await succeed('import in/app.env $env --seal "*_PASSWORD" --unseal key --dry-run')
    await succeed('schema set $env PORT \'{"type":"integer"}\'')
    await fail('put $env PORT --seal < in/first', /violates the schema/)
    await fail('put $env DB_PASSWORD --seal < in/first', /--propose/, 'bob')
    await fail('import in/app.env $env', /plain text replaces these sealed/)
    await fail('import in/app.env $env --seal "*_PASWORD"', /no key matches/)
    for (const name of ['broken.env', 'wrapped.env', 'broken.json', 'broken.yaml', 'tagged.yaml']) {
      await fail(`import in/${name} $env --seal "*_PASSWORD"`, new RegExp(`${name}:\\d`))
    }
    await fail('put $env A --seal --file in/broken.yaml', /broken.yaml:1/)
    await fail('patch $env DB_PASSWORD \'{"a":1}\'', /is sealed/)
    await fail('edit $env DB_PASSWORD', /is sealed/)
    const stored = await read('/tenants/acme%2Fproduction/collections/env/keys')
    t.match(stored, '"key":"DB_PASSWORD"')
    t.notOk(stored.includes(secret))
  })

  await t.test('delivers values through rejections, a proposal, a rollout and a crash', async (t) => {
    await succeed('tenants create acme/production/canary --ring')
    const source = 'acme/production/canary/env --unseal key'
    const service = `run ${source} --name ${label} --start-time 1s -- sh -c 'echo $DB_PASSWORD; case $DB_PASSWORD in *bad) exit 1;; esac; exec sleep 600'`
    const consumers = [begin(service), begin(`sync ${source} out/sync.env --check '! grep bad out/sync.env'`)]
    const untilBoth = (isWanted: (consumer: any) => boolean) => waitFor(async () => {
      const text = await read('/tenants/acme%2Fproduction%2Fcanary/consumers')
      reports += text
      return JSON.parse(text).consumers.filter(isWanted).length === 2
    }, 'the reports of both consumers')
    await untilBoth(({ revision }) => revision > 0)
    await waitFor(() => consumers[0]!.output.stdout.includes('\n'), 'the start of the service')
    t.equal(consumers[0]!.output.stdout, `${secret}-first\n`)
    const [revision] = /\d+/.exec(await succeed('put $env DB_PASSWORD --seal < in/bad'))!
    await untilBoth(({ rejected }) => rejected !== undefined)
    await succeed('consumers acme --json')
    await succeed(`undo ${revision} --yes`)
    await untilBoth(({ rejected }) => rejected === undefined)

    const staged = await succeed('put $env DB_PASSWORD --seal --propose --stages canary:1h < in/bad', 'bob')
    await succeed(`proposals approve ${staged} --yes`)
    await fail(`rollouts wait ${staged}`, /aborted/)
    const id = await succeed('put $env DB_PASSWORD --seal --propose < in/proposed', 'bob')
    await waitFor(() => textOf('out/sync.env').includes('first'), 'the last good secret')

    for (const { child } of consumers) child.kill('SIGKILL')
    await cluster.kill('SIGKILL')
    t.equal(await succeed(`run ${source} --name ${label} --once -- printenv SMTP_PASSWORD`), `${secret}-import`, 'opens during the outage')
    await cluster.start()
    await succeed(`proposals approve ${id} --yes`)
    t.equal(await succeed('get $env DB_PASSWORD --unseal key --raw'), `${secret}-proposed`)
    await waitFor(() => textOf('messages').includes(`proposal ${id} approved`), 'the message after the outage')
    await begin(`sync ${source} out/sync.env --once --check 'kill -KILL $PPID'`).ended
    const modes = filesContaining(join(home, 'out'), secret).map((name) => [name, statSync(join(home, 'out', name)).mode & 0o777])
    t.strictSame(modes, [['.sync.env.previous', 0o600], ['sync.env', 0o600]], 'a crash during a check leaves a private copy')
    await succeed(`sync ${source} out/sync.env --once`)
  })

  await t.test('seals a write and a proposal in the console', async (t) => {
    const page = await openPage(t, cluster.url, 'data', { extraHTTPHeaders: bearer('bob') })
    const click = (name: string) => page.getByRole('button', { name, exact: true }).click()
    for (const [tenant, key, button] of [['staging', 'SALT', 'Save'], ['production', 'PEPPER', 'Propose']] as const) {
      await page.goto(`${cluster.url}/#/data/acme%2F${tenant}/env/${key}`)
      await click('Create')
      await page.getByRole('checkbox', { name: 'Seal this value' }).check()
      await page.getByRole('textbox', { name: 'Value' }).fill(`${secret}-console`)
      await click('Preview')
      await click(button)
      if (button === 'Propose') await page.waitForURL(/#\/proposals\/\d+$/)
      else await waitFor(async () => (await read('/tenants/acme%2Fstaging/collections/env/keys/SALT')).includes('$sealed'), 'the write')
      await page.getByRole('button', { name: button, exact: true }).waitFor({ state: 'detached' })
      await page.getByText(`sealed for ${label}`).first().waitFor()
    }
    const stored = await page.evaluate(() => JSON.stringify([sessionStorage, localStorage, history.state]))
    t.notOk(contains(Buffer.from(stored + await page.content()), secret), 'the browser')
    await succeed(`proposals approve ${page.url().split('/').at(-1)} --yes`)
    t.equal(await succeed('get $env PEPPER --unseal key --raw'), `${secret}-console`)
  })

  await t.test('copies, lists and restores sealed values', async (t) => {
    await succeed('recipients create acme second --private-key-file second.key')
    const [revision] = /\d+$/.exec(await succeed('reseal acme --unseal key'))!
    await succeed('export acme tree --tree')
    const sealed = await succeed('seal $env TOKEN < in/first')
    writeFileSync(join(home, 'tree/production/env.yaml'), `TOKEN: ${sealed}\nMOVED: ${sealed}\n`, { flag: 'a' })
    await succeed('apply tree acme')
    await fail('export $env refused.env --unseal key', /sealed for the key "TOKEN"/)
    await fail('diff acme/staging acme/production', /sealed for/)
    for (const line of [
      'rm $env MOVED', 'export $env out/export.env --unseal second.key', 'ls $env --json', 'find PASSWORD acme',
      'collections acme/production', 'promote acme/staging acme/production --yes', 'dump all.ndjson',
      `revert acme --at ${revision} --yes`, 'history acme --json', 'audit acme --json', 'backup all.backup',
      'load all.ndjson', 'restore all.backup --data-dir restored',
    ]) await succeed(line)
    const known = [...commandsWithoutValues, ...nodeCommands, controller, ...commands.map(({ line }) => line.split(' ')[0])]
    const all = (await succeed('--help')).match(/(?<=^ {2})[a-z]+(?= {2})/gm)!
    t.strictSame(all.filter((name) => !known.includes(name)), [], 'has used every command')
  })

  await t.test('finds the control markers in each place, and the secret in none', async (t) => {
    function check (place: string, data: Buffer | string, control: string): void {
      t.strictSame([control, secret].filter((marker) => contains(Buffer.from(data), marker)), [control], place)
    }
    check('audit records', await read('/audit'), label)
    await cluster.catchUp()
    for (const { child } of commands) child.kill('SIGKILL')
    await cluster.kill('SIGTERM')
    check('consumer reports', reports, label)
    check('process arguments', [...cluster.args].join(), label)
    check('requests and responses', Buffer.concat(cluster.traffic.flat()), plain)
    for (const { dataDir, log } of cluster.nodes) {
      check('log of a node', Buffer.concat(log), label)
      t.strictNotSame(filesContaining(dataDir, plain), [])
      t.strictSame(filesContaining(dataDir, secret), [], 'disk of a node')
      check('rows of a node', await rowsOf(dataDir), plain)
    }
    check('rows of the restored node', await rowsOf(join(home, 'restored')), plain)

    const controls = filesContaining(home, plain).join('\n')
    const paths = [/^\.cache.*run-/m, /^\.cache.*replica/m, /^all.backup/m, /^all.ndjson/m, /^messages/m, /^tree/m]
    t.strictSame(paths.filter((path) => !path.test(controls)), [], 'files with the control marker')
    const wanted = [...Object.keys(inputs).sort().map((name) => `in/${name}`), 'out/export.env', 'out/sync.env']
    t.strictSame(filesContaining(home, secret), wanted, 'files, with caches, replicas, backups and temporary files')
    const printing = commands.filter(({ output }) => contains(Buffer.from(output.stdout + output.stderr), secret))
    const names = printing.map(({ line }) => line.includes('--unseal') ? line.split(' ')[0] : line)
    t.strictSame(names, ['run', 'sync', 'run', 'get', 'get'], 'output: only of the programs and scripts that print it, and of get')
  })
})
