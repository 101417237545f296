import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { dirname, join } from 'node:path'
import t, { type Test } from 'tap'
import type { Consumer } from '../../../model/consumer.ts'
import { authority, leaf, PemFolder } from '../../../test/support/certificates.ts'
import { freePort } from '../../../test/support/free-port.ts'
import { startNode } from '../../../test/support/node.ts'
import { project } from '../../../test/support/project.ts'
import { skipOutsideCi } from '../../../test/support/requirements.ts'
import { tempDir } from '../../../test/support/temp-dir.ts'
import { waitFor } from '../../../test/support/wait-for.ts'
import { pythonEnv } from './tools.ts'

const python = process.env.HOSTS_PYTHON ?? ''
const skip = skipOutsideCi(python === '' && 'requires HOSTS_PYTHON: a Python with gunicorn, gevent, uvicorn, uWSGI and Celery')

const gunicorn = 'gunicorn --bind=127.0.0.1:$PORT --workers=2'
const uwsgi = 'uwsgi --http-socket=127.0.0.1:$PORT --module=web --master --processes=2 ' +
  '--hook-master-start="unix_signal:15 gracefully_kill_them_all"'

/** Each command has the number of its consumers. */
const hosts: Record<string, [string, number]> = {
  'gunicorn with gevent, patched before --preload': [`${gunicorn} -k gevent --preload patched`, 3],
  'gunicorn with gevent, patched after --preload': [`${gunicorn} -k gevent --preload web`, 3],
  'gunicorn with threads': [`${gunicorn} -k gthread --threads=2 --preload web`, 3],
  'uWSGI with lazy-apps': [`${uwsgi} --lazy-apps`, 2],
  'uWSGI with fork hooks': [`${uwsgi} --py-call-uwsgi-fork-hooks`, 2],
  Celery: ['celery -A tasks worker --concurrency=2 --max-tasks-per-child=4', 3],
  'pools of multiprocessing': ['python -m pools fork', 1],
  uvicorn: ['uvicorn --port=$PORT --workers=2 web:asgi', 2],
}

// gevent replaces the classes for TLS too.
const [ca, pem] = [authority(), new PemFolder(t)]
const node = await startNode(t, pem.server(leaf(ca)))
const caFile = pem.write('ca.pem', ca.certificate)
await node.post('/tenants', { name: 'acme' })
let tenants = 0

/** Starts a program with its own tenant, in which `workers` is 1. */
async function start (t: Test, command: string) {
  const [name, port] = [`host-${++tenants}`, await freePort()]
  const path = `/tenants/acme%2F${name}`
  await node.post('/tenants', { name: `acme/${name}` })
  await node.post(`${path}/collections`, { name: 'settings' })
  const put = (data: unknown) => node.put(`${path}/collections/settings/keys/workers`, { data })
  await put(1)
  const env = {
    PATH: `${dirname(python)}:${process.env.PATH}`,
    PYTHONPATH: `${pythonEnv.PYTHONPATH}:${join(project, 'clients/python/test/hosts')}`,
    PYTHONUNBUFFERED: '1',
    HOME: tempDir(t),
    PORT: String(port),
    TENANT: name,
    CHANGEWELL_URL: node.url,
    CHANGEWELL_CALL_CA: caFile,
  }
  const child = spawn('sh', ['-c', `exec ${command} 2>&1`], { cwd: env.HOME, env, detached: true, stdio: ['ignore', 'pipe', 'inherit'] })
  const ended = once(child, 'exit')
  t.teardown(async () => {
    // The group also has the workers, and is gone if all have ended.
    try { process.kill(-child.pid!, 'SIGKILL') } catch {}
    await ended
  })
  const host = {
    child,
    put,
    output: '',
    tenant: `acme/${name}`,
    consumers: async (): Promise<Consumer[]> => (await node.get(`${path}/consumers`)).body.consumers,
    answer: () => fetch(`http://127.0.0.1:${port}`, { headers: { connection: 'close' } }).then((response) => response.text(), String),
    until: (isDone: () => boolean | Promise<boolean>, what: string) => waitFor(isDone, what, 90).catch(async () => {
      throw new Error(`timed out waiting for ${what}\n${JSON.stringify(await host.consumers())}\n${host.output.slice(-3000)}`)
    }),
  }
  child.stdout.setEncoding('utf8').on('data', (text: string) => { host.output += text })
  return host
}

t.jobs = 3

for (const [name, [command, count]] of Object.entries(hosts)) {
  t.test(`a rollout passes ${name}`, { skip }, async (t) => {
    const host = await start(t, command)
    const roll = async (data: number, seconds: number): Promise<string> => {
      const changes = [{ tenant: host.tenant, collection: 'settings', key: 'workers', data }]
      return `/rollouts/${(await node.post('/imports', { changes, stages: [{ ring: '100%', seconds }] })).body.id}`
    }
    await host.until(async () => (await host.consumers()).length === count, `${count} consumers`)

    const trial = await roll(2, 3600)
    await host.until(async () => (await host.consumers()).some(({ trials }) => trials?.length === 1), 'the trial')
    await host.until(async () => await host.answer() === '2', 'the value of the trial')
    const { status, text } = await node.post(`${trial}/abort`, {})
    t.equal(status, 200, text)
    await host.until(async () => (await host.consumers()).every(({ trials }) => !trials?.length), 'the end of the trial')

    const rollout = await roll(3, 1)
    await host.until(async () => {
      // A killed pool must not count as a crash.
      if (command.includes('pools')) await host.answer()
      const { state, isWatched } = (await node.get(rollout)).body
      return ['applied', 'aborted', 'undone'].includes(state) && isWatched !== true
    }, 'the verdict')
    t.equal((await node.get(rollout)).body.state, 'applied')
    // Celery replaces a child during these requests.
    for (let request = 0; request < 8; request++) t.equal(await host.answer(), '3')

    // The program with the pools has no handler for signals.
    const survivors = command.includes('pools') ? 1 : 0
    if (survivors === 0) host.child.kill()
    await host.until(async () => (await host.consumers()).length === survivors, 'no lost process')
    t.notMatch(host.output, /Traceback|Exception ignored|not current|NO MERCY/)
  })
}

t.test('the workers of uWSGI refuse a replica that has missed the fork', { skip }, async (t) => {
  const host = await start(t, uwsgi.replace('--module=web', '--module=unhooked'))
  await host.until(async () => await host.answer() !== '1' && /RuntimeError.*set lazy-apps/.test(host.output), 'the error')
  t.match(host.output, /uWSGI forks without telling Python/)
})

t.test('with gevent, subprocesses run no greenlets, and a failed loop rejects its value', { skip }, async (t) => {
  const host = await start(t, 'python -m greenlets')
  await host.until(() => host.output.includes('ready'), 'the end of the subprocesses')
  t.equal(host.output, 'ready\n')
  await host.put('bad')
  await host.until(async () => (await host.consumers()).some(({ rejected }) => rejected !== undefined), 'the rejection')
  t.strictSame((await host.consumers()).map(({ rejected }) => rejected?.reason), ['A listener failed: ValueError: cannot apply'])
})
