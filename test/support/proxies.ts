import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { userInfo } from 'node:os'
import { join } from 'node:path'
import type { Test } from 'tap'
import { freePort } from './free-port.ts'
import { tempDir } from './temp-dir.ts'
import { waitFor } from './wait-for.ts'

export interface RunningProxy {
  url: string
  /** Starts new workers. The old ones close their connections after a second. */
  reload: () => void
}

/** Like `runNginx`, but resolves only to the URL. */
export async function startNginx (t: Test, http: (port: number) => string): Promise<string> {
  return (await runNginx(t, http)).url
}

/**
 * Starts nginx, and kills it when the test ends.
 *
 * @param http content of the `http` block, for an nginx that listens on this port
 */
export async function runNginx (t: Test, http: (port: number) => string): Promise<RunningProxy> {
  const dir = tempDir(t)
  const port = await freePort()
  // Debian's default paths for temporary files and logs are writable only for root.
  const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((name) => `${name}_temp_path ${dir}/${name};`)
  writeFileSync(join(dir, 'nginx.conf'), `
daemon off;
user ${userInfo().username};
worker_shutdown_timeout 1s;
pid ${dir}/nginx.pid;
error_log stderr warn;
events {}
http {
${paths.join('\n')}
access_log off;
${http(port)}
}
`)
  const nginx = await start(t, port, 'nginx', ['-p', dir, '-e', 'stderr', '-c', join(dir, 'nginx.conf')])
  return { url: `http://127.0.0.1:${port}`, reload: () => nginx.kill('SIGHUP') }
}

/**
 * Starts HAProxy, and kills it when the test ends.
 *
 * @param sections all sections except `global`, for an HAProxy that listens on this port
 */
export async function runHaproxy (t: Test, sections: (port: number) => string): Promise<RunningProxy> {
  const file = join(tempDir(t), 'haproxy.cfg')
  const port = await freePort()
  writeFileSync(file, `global\n  maxconn 256\n  hard-stop-after 1s\n\n${sections(port)}`)
  const haproxy = await start(t, port, 'haproxy', ['-W', '-db', '-f', file])
  return { url: `http://127.0.0.1:${port}`, reload: () => haproxy.kill('SIGUSR2') }
}

/**
 * Starts Varnish in front of a server and resolves to its URL. Kills Varnish when the test ends.
 *
 * @param vcl subroutines that extend the default configuration
 */
export async function startVarnish (t: Test, backend: string, vcl = ''): Promise<string> {
  const dir = tempDir(t)
  const port = await freePort()
  const { hostname, port: backendPort } = new URL(backend)
  writeFileSync(join(dir, 'default.vcl'), `vcl 4.1;
backend default { .host = "${hostname}"; .port = "${backendPort}"; }
${vcl}
`)
  mkdirSync(join(dir, 'work'))
  await start(t, port, 'varnishd', [
    '-F', '-j', 'none', '-a', `127.0.0.1:${port}`, '-f', join(dir, 'default.vcl'), '-n', join(dir, 'work'), '-s', 'malloc,16m', '-T', 'none',
  ])
  return `http://127.0.0.1:${port}`
}

async function start (t: Test, port: number, program: string, args: string[]): Promise<ChildProcess> {
  const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'pipe'] })
  let output = ''
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => { output += text })
  const closed = once(child, 'close')
  t.teardown(async () => {
    // Varnish's manager process stops its worker process only after SIGTERM.
    child.kill('SIGTERM')
    await closed
  })
  await waitFor(async () => {
    if (child.exitCode !== null) throw new Error(`${program} exited with code ${child.exitCode}:\n${output}`)
    return accepts(port)
  }, `${program} to listen`)
  return child
}

async function accepts (port: number): Promise<boolean> {
  const socket = connect(port, '127.0.0.1')
  const accepted = await once(socket, 'connect').then(() => true, () => false)
  socket.destroy()
  return accepted
}
