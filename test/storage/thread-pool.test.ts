import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { hashSync } from '@node-rs/bcrypt'
import t from 'tap'
import { startNodeProcess } from '../support/node-process.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'

const keys = '/tenants/acme/collections/settings/keys'

type Send = (method: string, path: string, body?: unknown, headers?: Record<string, string>) => Promise<Response>

/** Requests that start each job. The number differs in each call. */
const jobs: Record<string, (send: Send, number: number) => Promise<unknown>> = {
  flush: (send, number) => send('PUT', `${keys}/large${number}`, { data: 'x'.repeat(70_000) }),
  compaction: async () => {},
  bcrypt: (send, number) => send('GET', '/whoami', undefined, { authorization: `Basic ${btoa(`ann:${number}`)}` }),
  gzip: (send) => send('GET', '/backup'),
  dns: (send, number) => send('POST', '/changes', { tags: ['checked'], data: number }),
  scan: (send) => send('GET', keys),
}

// Only three jobs can run together, so each job is the first one once.
for (const first of Object.keys(jobs)) {
  t.test(`commits writes while ${first} and all other long jobs are blocked`, async (t) => {
    const directory = tempDir(t)
    writeFileSync(join(directory, 'users'), `ann:${hashSync('secret', 4)}\n`)
    writeFileSync(join(directory, 'policy'), JSON.stringify({ anonymous: { read: ['*'], write: ['*'], admin: true } }))
    const { url, lines } = await startNodeProcess(t, {
      HELD_JOBS: directory,
      CHANGEWELL_AUTH_HTPASSWD: join(directory, 'users'),
      CHANGEWELL_AUTH_POLICY: join(directory, 'policy'),
      CHANGEWELL_LOG_SEGMENT_BYTES: String(1024 * 1024),
      CHANGEWELL_FLUSH_LOG_BYTES: String(64 * 1024),
    }, { nodeArgs: [`--import=${new URL('../support/disks/hold-jobs.js', import.meta.url)}`] })
    const send: Send = (method, path, body, headers) => fetch(url + path, {
      method,
      headers: { 'content-type': 'application/json', ...headers },
      ...(body === undefined ? {} : { body: JSON.stringify(body) }),
    })
    await waitFor(async () => (await send('POST', '/tenants', { name: 'acme' })).ok, 'the first write')
    await send('POST', '/tenants/acme/collections', { name: 'settings' })
    const hook = { name: 'check', url: 'http://localhost:1', tag: 'checked', timeoutMs: 10, onFailure: 'fail-open' }
    t.equal((await send('PUT', '/cluster/settings', { webhooks: [hook] })).status, 200)
    const start = (job: string): void => {
      for (let number = 0; number < 4; number++) jobs[job]!(send, number).catch(() => {})
    }
    const held = (): string[] => lines.filter((line) => line.startsWith('holding '))

    execFileSync('mkfifo', [first], { cwd: directory })
    start(first)
    await waitFor(() => held().includes(`holding ${first}`), `the job ${first}`)
    const others = Object.keys(jobs).filter((job) => job !== first)
    execFileSync('mkfifo', others, { cwd: directory })
    for (const job of others) start(job)
    await waitFor(() => held().length >= 3, 'three jobs')

    for (let data = 0; data < 20; data++) {
      const { ok, status } = await send('PUT', `${keys}/key`, { data })
      assert(ok, `status ${status} while ${held().join(', ')}`)
    }
    t.equal(held().length, 3, 'one thread is still free', { held: held() })
  })
}
