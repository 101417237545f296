import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { Client } from '../load-generator/client.ts'
import { requestBytes } from '../load-generator/request.ts'
import { underLoad } from '../measure/load-section.ts'
import { describeMachine } from '../measure/machine.ts'
import { fullSchedule, inRounds, quickSchedule } from '../measure/rounds.ts'
import { relativeRow } from '../report/relative-row.ts'
import { sendRequest } from '../servers/bench-server.ts'
import { startChangewell } from '../servers/changewell.ts'
import { keys, value, withDataFolder, type SuiteOptions } from './setup.ts'

const connections = 64

const typical = {
  type: 'object',
  properties: {
    name: { type: 'string', pattern: '^[a-z]+(-[a-z]+)*$' },
    replicas: { type: 'integer', minimum: 1, maximum: 100 },
    image: { type: 'string', format: 'uri-reference' },
    settings: { type: 'string', maxLength: 1000 },
    tier: { enum: ['gold', 'silver'] },
  },
  required: ['name', 'replicas', 'image'],
  additionalProperties: false,
}

/** The key pattern and the schema of each collection. The main thread does not run the last schema. */
const cases: Record<string, [string, object] | null> = {
  'no schema': null,
  'a schema for other keys': ['other.*', typical],
  'a typical schema': ['key-*', typical],
  'a schema that needs a worker': ['key-*', { ...typical, propertyNames: { pattern: '^\\p{L}+$' } }],
}

/** Measures the cost of a schema for a put. All cases use collections of the same node. */
export async function schemas ({ dist, quick, print }: SuiteOptions): Promise<void> {
  await withDataFolder(async (folder) => {
    const client = new Client()
    const node = await startChangewell({ dist, dataDir: join(folder, 'changewell') })
    const schedule = quick ? quickSchedule : fullSchedule
    const measurements = []
    for (const [at, [name, schema]] of Object.entries(cases).entries()) {
      const path = `/tenants/bench/collections/case-${at}`
      await sendRequest(node, 'POST', '/tenants/bench/collections', { name: `case-${at}` })
      const requests = keys.map((key) => requestBytes('PUT', `${path}/keys/${key}`, { body: `{"data":${value}}` }))
      if (schema !== null) await sendRequest(node, 'PUT', `${path}/schemas/${schema[0]}`, { schema: schema[1] })
      await client.send(node, requests)
      measurements.push(underLoad(client, schedule, { ...node, name }, { connections, requests }))
    }
    // Warm up the JIT compiler of the node.
    for (const { measure } of measurements) await measure()
    const samples = await inRounds(measurements, schedule.rounds)
    const page = [
      '# Schemas', '',
      `Measured with \`npm run bench -- schemas\`: puts of ${Buffer.byteLength(value)} bytes to one node over ${connections} connections. ` +
        'The typical schema has five members, with a pattern, a format, a range and an enum. The CPU time includes the worker threads.', '',
      '| collection | CPU µs per put, median | CPU relative to the first row, median (min to max) | puts per second | rate relative to the first row |',
      '| :-- | --: | --: | --: | --: |',
      ...[...samples].map(([name, list]) => relativeRow(name, list, samples.get('no schema')!)), '',
      'Machine:', '', ...(await describeMachine(folder)).map((line) => `- ${line}`), '',
    ].join('\n')
    print(page)
    if (quick) return
    await mkdir('bench/results', { recursive: true })
    await writeFile('bench/results/schemas.md', page)
    print('written to bench/results/schemas.md')
  })
}
