import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { errorLine } from '../../cli/commands/agent/error-line.ts'
import { withoutSecrets } from '../../cli/commands/agent/without-secrets.ts'
import { seal } from '../../model/sealed/cipher.ts'
import { newRecipient } from '../sealed/keys.ts'
import { matches } from '../support/matches.ts'
import { Site } from './setup.ts'

const config = 'acme/production/config'

const outputs = {
  'RangeError: Invalid time zone specified: Berln': `/app/main.js:2
throw new Error('Error: source code')
^

RangeError: Invalid time zone specified: Berln
    at new DateTimeFormat (<anonymous>)
    at main (/app/main.js:2:3) {
  code: 'ERR_ZONE'
}

Node.js v20.20.2`,
  "KeyError: 'PORT'": `Traceback (most recent call last):
  File "/app/main.py", line 2, in <module>
    port = os.environ['PORT']
           ~~~~~~~~~~^^^^^^^^
KeyError: 'PORT'`,
  'ValueError: no pool; [7] [ERROR] Reason: Worker failed to boot.': `[8] [ERROR] Exception in worker process
Traceback (most recent call last):
  File "/app/main.py", line 2, in <module>
ValueError: no pool
[8] [INFO] Worker exiting (pid: 8)
[7] [ERROR] Reason: Worker failed to boot.`,
  'java.time.zone.ZoneRulesException: Unknown time-zone ID: Berln': `Exception in thread "main" java.lang.IllegalStateException: no start
\tat Main.main(Main.java:5)
Caused by: java.time.zone.ZoneRulesException: Unknown time-zone ID: Berln
${'\tat java.base/java.time.ZoneId.of(ZoneId.java:411)\n'.repeat(50)}\t... 1 more`,
  'panic: unknown time zone Berln': `panic: unknown time zone Berln

goroutine 1 [running]:
${'main.(*Server).start(0xc000012345, {0x4b2f60, 0x5})\n\t/app/main.go:9 +0x45\n'.repeat(20)}main.main()
\t/app/main.go:4 +0x1d
exit status 2`,
  'неизвестный часовой пояс': `TypeError: long ago\n${'request served\n'.repeat(20)}неизвестный часовой пояс`,
}

test('picks the cause from the error output of Node.js, Python, Java and Go', async (t) => {
  for (const [line, output] of Object.entries(outputs)) t.equal(errorLine(`listening\n${output}\n`), line)
  t.equal(errorLine('\n'), '')
  t.equal(errorLine('x'.repeat(30_000)), `${'x'.repeat(300)}...`)
})

test('hides secrets in each form, and their parts', async (t) => {
  const hide = (text: string, secret: string, isCut = false): string => withoutSecrets({ text, isCut }, [secret, ''])
  for (const secret of ['pin', 'p@ss "wörd"/+\\n%41', 'first line\nab\n\tlast line']) {
    const json = JSON.stringify(secret).slice(1, -1)
    const forms = [secret, json, json.replace('ö', '\\u00f6').replace('/', '\\/'), encodeURIComponent(secret), String(new URLSearchParams({ s: secret })).slice(2)]
    for (const form of forms) t.equal(hide(`Error: <${form}>\n`, secret), 'Error: <***>\n', form)
  }
  t.equal(hide('line 2: ab\n', 'first\nab\nthird'), 'line 2: ***\n')
  t.equal(hide('wrong: p@w\n', 'postgres://app:p%40w@db/shop'), 'wrong: ***\n')
  t.equal(hide('wrong: 4711\n', '{"card":{"pin":4711}}'), 'wrong: ***\n')
  t.equal(hide('key 23456789...\n', '0123456789abcdef'), 'key ***...\n')
  t.equal(hide('key 0123', '0123456789abcdef'), 'key ***', 'at the end')
  t.match(hide(`cdef${'.'.repeat(100)}`, '0123456789abcdef', true), /^\.+$/, 'at the start')
})

test('reports the error of a program only with --report-output, and passes all output on', async (t) => {
  const site = await Site.start(t)
  const recipient = newRecipient('billing')
  writeFileSync(join(site.folder, 'key'), JSON.stringify(recipient.privateKey))
  const PASSWORD = JSON.parse(await seal('"hunter 2"', { collection: 'config', key: 'PASSWORD' }, [recipient]))
  const script = `const { ZONE, PASSWORD, CHANGEWELL_TOKEN } = process.env
    new Intl.DateTimeFormat('en', { timeZone: ZONE === 'UTC' ? ZONE : [ZONE, encodeURI(PASSWORD), CHANGEWELL_TOKEN].join() })
    setTimeout(() => {}, 600_000)`
  const revision = await site.write({ ZONE: 'UTC', PASSWORD })
  const options = ['--report-output', '--unseal', join(site.folder, 'key'), '--start-time', '3s']
  const command = site.start(['run', config, ...options, '--', process.execPath, '-e', script], { CHANGEWELL_TOKEN: 'my-own-token' })
  await site.settled(revision)
  const { rejected } = await site.settled(await site.write({ ZONE: 'Berln' }))
  t.match(rejected!.reason, /\(exit code 1\): RangeError: Invalid time zone specified: Berln,\*\*\*,\*\*\*$/)
  t.match(command.output.stderr, 'Berln,hunter%202,my-own-token\n    at ')

  const noisy = ['--', 'sh', '-c', '"$0" -p "\'x\'.repeat(3e6)" >&2; echo last words > /dev/stderr; exit 3', process.execPath]
  const reasonOf = async (name: string) => (await site.consumers()).find((each) => each.name === name)?.rejected?.reason
  const { code, stderr } = await site.run(['run', config, '--name', 'noisy', '--job', '--report-output', ...noisy])
  t.strictSame([code, stderr.includes(`${'x'.repeat(3e6)}\nlast words\n`)], [3, true])
  t.equal(await reasonOf('noisy'), 'sh failed (exit code 3): last words')
  t.match(stderr.slice(-200), /last words\nchangewell: sh failed \(exit code 3\) with the values of revision \d+\n$/)
  await site.run(['run', config, '--name', 'quiet', '--job', '--', 'sh', '-c', 'echo private >&2; exit 3'])
  t.equal(await reasonOf('quiet'), 'sh failed (exit code 3)')
})

test('keeps the credentials of sync out of the output of its scripts', async (t) => {
  const site = await Site.start(t)
  const revision = await site.write({ A: '1' })
  const tokenFile = join(site.folder, 'token')
  writeFileSync(tokenFile, 'my-own-token\n')
  site.start(['sync', config, join(site.folder, 'a.env'), '--check', 'echo "got $(cat "$CHANGEWELL_TOKEN_FILE")"; false'], { CHANGEWELL_TOKEN_FILE: tokenFile })
  matches(t, await site.settled(revision), { rejected: { reason: '--check failed (exit code 1): got ***' } })
})
