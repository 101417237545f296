import { spawn } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { program } from '../support/build.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'

function isRunning (pid: number): boolean {
  try {
    process.kill(pid, 0)
    return true
  } catch {
    return false
  }
}

test('stops the node when its terminal is closed', async (t) => {
  const dataDir = tempDir(t)
  const pidFile = join(dataDir, 'pid')
  const command = `echo $$ > ${pidFile}; exec ${process.execPath} ${program()} serve`
  // `script` runs the command in a terminal of its own, which closes when `script` ends.
  const terminal = spawn('script', ['--quiet', '--command', command, '/dev/null'], {
    env: { ...process.env, CHANGEWELL_DATA_DIR: join(dataDir, 'data'), CHANGEWELL_PORT: '0', CHANGEWELL_PEER_PORT: '0' },
  })
  let output = ''
  terminal.stdout.on('data', (data: Buffer) => { output += data.toString() })
  await waitFor(() => output.includes('http://127.0.0.1:') && existsSync(pidFile), 'the banner', 60)
  const pid = Number(readFileSync(pidFile, 'utf8'))
  t.teardown(() => { if (isRunning(pid)) process.kill(pid, 'SIGKILL') })
  terminal.kill('SIGKILL')
  await t.resolves(waitFor(() => !isRunning(pid), 'the node to stop', 60))
})
