import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { createServer, type AddressInfo } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { test } from 'tap'
import { startNodeWithCollection } from '../support/node.ts'
import type { OpenApi } from '../support/openapi.ts'
import { project } from '../support/project.ts'
import { skipOutsideCi } from '../support/requirements.ts'
import { tempDir } from '../support/temp-dir.ts'

const program = process.env.SCHEMATHESIS ?? 'schemathesis'
const isInstalled = /version 4\./.test(String(spawnSync(program, ['--version']).stdout))
const skip = skipOutsideCi(!isInstalled && 'requires schemathesis 4 on the PATH, or its path in SCHEMATHESIS')

test('accepts and rejects requests as its OpenAPI document states', { skip }, async (t) => {
  const node = await startNodeWithCollection(t, { dataDir: tempDir(t, 'memory'), streamsMax: 0, leaderWaitSeconds: 1 })
  // New members get the address of this server, which closes each connection.
  const member = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1')
  t.teardown(() => { member.close() })
  await once(member, 'listening')
  const { port } = member.address() as AddressInfo
  const files = join(project, 'test/docs/schemathesis')
  const args = ['--no-color', '--config-file', join(files, 'settings.toml'), 'run', `${node.url}/openapi.json`]
  const env = { ...process.env, SCHEMATHESIS_HOOKS: join(files, 'hooks.py'), PYTHONDONTWRITEBYTECODE: '1', MEMBER_PORT: String(port) }
  const child = spawn(program, args, { env, cwd: tempDir(t), stdio: ['ignore', 'pipe', 'inherit'] })
  t.teardown(() => child.kill())
  const [output, [status]] = await Promise.all([text(child.stdout), once(child, 'exit')])
  const { paths } = (await node.get('/openapi.json')).body as OpenApi
  // The hooks remove this route, because the node would call the generated URLs.
  const { '/cluster/health-checks/test': removed, ...tested } = paths
  const operations = Object.values(tested).flatMap((path) => Object.keys(path)).length
  t.match(output, `Tested: ${operations}`, 'tests every operation')
  t.equal(status, 0, 'schemathesis reports no failure', { report: output.slice(output.search(/=+ (FAILURES|ERRORS) =/)) })
})
