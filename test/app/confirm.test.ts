import { spawn } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { test } from 'tap'
import { program } from '../support/build.ts'
import { authority, leaf, PemFolder } from '../support/certificates.ts'
import { matches } from '../support/matches.ts'
import { keysPath, startNode, startNodeWithCollection } from '../support/node.ts'
import { tempDir } from '../support/temp-dir.ts'
import { runInTerminal } from './terminal.ts'

test('asks before it deletes keys, and changes nothing after Ctrl-C, Ctrl-D or no', async (t) => {
  const node = await startNodeWithCollection(t)
  await node.put(`${keysPath}/old`, { data: 1 })
  const path = join(tempDir(t), 'lines.ndjson')
  writeFileSync(path, '{"collection":{"tenant":"acme","name":"settings"}}\n')
  const args = ['load', path, '--delete', '--url', node.url]
  for (const keys of ['\x03', '\x04', 'n\r']) {
    const { code, output } = await runInTerminal(t, args, [['[y/N] ', keys]])
    t.equal(code, 1)
    t.match(output, /1 to delete.* Continue\? \[y\/N\] n?[\r\n]+changewell: canceled, nothing was changed\r\n$/)
  }
  t.equal((await node.get(`${keysPath}/old`)).status, 200)
  matches(t, await runInTerminal(t, args, [['[y/N] ', 'y\r']]), { code: 0, output: /1 deleted/ })
  t.equal((await node.get(`${keysPath}/old`)).status, 404)
})

test('asks a person before certificates lose their access, but not a script', async (t) => {
  const enable = `${process.execPath} ${program()} auth enable`
  const [issuer, pem] = [authority('CA'), new PemFolder(t)]
  const { port, app } = await startNode(t, { ...pem.server(leaf(issuer)), ...pem.clients([issuer], 'optional') })
  const env = { PATH: process.env.PATH, CHANGEWELL_URL: `https://127.0.0.1:${port}`, CHANGEWELL_CALL_CA: app.config.clientCa }
  function runAndDecline (command: string): Promise<string> {
    const terminal = spawn('script', ['-qec', command, '/dev/null'], { env })
    t.teardown(() => terminal.kill('SIGKILL'))
    terminal.stdin.write('n\n')
    return text(terminal.stdout)
  }
  t.match(await runAndDecline(enable), /Continue\?.*canceled/s)
  t.match(await runAndDecline(`echo "token=$(${enable})"`), /loses all permissions.*token=cw_/s)
})
