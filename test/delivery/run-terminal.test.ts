import { spawn } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { program } from '../support/build.ts'
import { waitFor } from '../support/wait-for.ts'
import { isRunning, Site } from './setup.ts'

const config = 'acme/production/config'
const site = await Site.start(t)

/** Prints its signals, its input, and the end of its child, which has an empty environment. */
writeFileSync(join(site.folder, 'echo.cjs'), `const { spawn } = require('node:child_process')
  const child = spawn('/bin/sleep', ['600'], { env: {} }).on('exit', (code, signal) => console.log('child', signal))
  for (const name of ['SIGINT', 'SIGUSR2']) process.on(name, () => console.log('got', name))
  process.stdout.on('resize', () => console.log('columns', process.stdout.columns))
  process.stdin.on('data', (line) => console.log('read', String(line).trim())).on('end', () => process.exit(7))
  console.log('pids', process.ppid, process.pid, child.pid)`)

/** An interactive shell in a terminal. */
function openShell (t: Test) {
  const terminal = spawn('script', ['--quiet', '--command', 'bash --norc --noediting -i', '/dev/null'], {
    cwd: site.folder, env: { PATH: process.env.PATH, HOME: site.folder, CHANGEWELL_URL: site.node.url, PS1: 'prompt ' },
  })
  t.teardown(() => terminal.kill('SIGKILL'))
  let unread = ''
  terminal.stdout.setEncoding('utf8').on('data', (text: string) => { unread += text })
  /** Presses keys, and returns the output up to the end of the pattern. */
  async function press (keys: string, pattern: RegExp): Promise<string> {
    terminal.stdin.write(keys)
    await waitFor(() => pattern.test(unread), String(pattern)).catch((error: Error) => { throw new Error(`${error.message}: ${unread}`) })
    const { index, 0: match } = pattern.exec(unread)!
    const output = unread.slice(0, index + match.length)
    unread = unread.slice(output.length)
    return output
  }
  async function pids (keys: string): Promise<[command: number, main: number, child: number]> {
    // Node.js prints numbers in colors.
    const output = (await press(keys, /pids .*\r/)).split('pids ')[1]!
    return output.match(/\d+(?![\dm])/g)!.map(Number) as [number, number, number]
  }
  return { press, pids }
}

const changewell = `${process.execPath} ${program()}`
const isSuspended = (pid: number): boolean => /\) T /.test(readFileSync(`/proc/${pid}/stat`, 'utf8'))

for (const words of [`run ${config}`, `lock ${config} job --ttl 10m`]) {
  t.test(`${words.split(' ')[0]} passes on input, signals, Ctrl-Z, the window size and the exit code`, async (t) => {
    const { press, pids } = openShell(t)
    const [command, main, child] = await pids(`${changewell} ${words} -- ${process.execPath} echo.cjs\n`)
    await press('one\n', /read one/)

    await press('\x1a', /Stopped/)
    await waitFor(() => [command, main, child].every(isSuspended), 'the suspension')
    await press('fg\n', /echo\.cjs\r\n[^]*echo\.cjs\r\n/)
    await waitFor(() => ![command, main, child].some(isSuspended), 'the continuation')

    process.kill(command, 'SIGINT')
    await press('', /got SIGINT/)
    t.notMatch(await press('two\n', /read two/), /child/, 'a signal for the command reaches only the main process')

    let output = await press('\x03', /child SIGINT/)
    // Signals keep their order, so a second SIGINT would arrive before this one.
    process.kill(command, 'SIGUSR2')
    output += await press('', /got SIGUSR2/)
    t.equal(output.match(/got SIGINT/g)?.length, 1, 'Ctrl-C reaches each process once')

    spawn('stty', ['-F', `/proc/${main}/fd/0`, 'rows', '30', 'columns', '91'])
    await press('', /columns \S*91/)
    await press('\x04', /prompt /)
    await press('echo code $?\n', /code 7/)
  })
}

t.test('run lets the program open /dev/tty', async (t) => {
  const { press } = openShell(t)
  await press(`true | ${changewell} run ${config} --once -- sh -c 'echo ready $$; read word < /dev/tty; echo "<$word>"'\n`, /ready \d/)
  t.match(await press('secret\n', /<\w*>/), /<secret>/)
})

t.test('run ends only the processes of its program', async (t) => {
  const { press, pids } = openShell(t)
  const other = Number(/other (\d+)/.exec(await press('sleep 600 & echo other $!\n', /other \d+\r/))![1])
  t.teardown(() => { if (isRunning(other)) process.kill(other) })
  const [command, ...first] = await pids(`${changewell} run ${config} -- ${process.execPath} echo.cjs\n`)
  await site.write({ A: '1' })
  const [, main, child] = await pids('')
  t.teardown(() => { if (isRunning(child)) process.kill(child) })
  t.strictSame([...first, other].map(isRunning), [false, false, true])
  process.kill(command, 'SIGKILL')
  await waitFor(() => !isRunning(main), 'the end of the program')
  t.equal(isRunning(other), true)
})
