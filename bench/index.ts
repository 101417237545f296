import { parseArgs } from 'node:util'
import { buildProject, runWithChildren } from './children.ts'
import type { SuiteOptions } from './suites/setup.ts'

/** Suites are loaded on demand. */
const suites: Record<string, () => Promise<(options: SuiteOptions) => Promise<void>>> = {
  elections: async () => (await import('./suites/elections.ts')).elections,
  profile: async () => (await import('./suites/profile.ts')).profile,
  'cluster-profile': async () => (await import('./suites/profile.ts')).clusterProfile,
  expiry: async () => (await import('./suites/expiry.ts')).expiry,
  schemas: async () => (await import('./suites/schemas.ts')).schemas,
  identity: async () => (await import('./suites/identity.ts')).identity,
  plugins: async () => (await import('./suites/plugins.ts')).plugins,
  lifecycle: async () => (await import('./suites/lifecycle.ts')).lifecycle,
  clients: async () => (await import('./suites/clients.ts')).clients,
  production: async () => (await import('./suites/production.ts')).production,
  delivery: async () => (await import('./suites/delivery.ts')).delivery,
  'fan-out': async () => (await import('./suites/fan-out.ts')).fanOut,
  readers: async () => (await import('./suites/readers.ts')).readers,
  consumers: async () => (await import('./suites/consumers.ts')).consumers,
  verdict: async () => (await import('./suites/verdict.ts')).verdict,
  'verdict-percentages': async () => (await import('./suites/verdict-percentages.ts')).percentages,
  'verdict-probes': async () => (await import('./suites/verdict-probes.ts')).probes,
  'verdict-requests': async () => (await import('./suites/verdict-requests.ts')).requests,
  'idle-requests': async () => (await import('./suites/idle-requests.ts')).idleRequests,
  rush: async () => (await import('./suites/rush.ts')).rush,
  rollouts: async () => (await import('./suites/rollouts.ts')).rollouts,
  guards: async () => (await import('./suites/guards.ts')).guards,
  environments: async () => (await import('./suites/environments.ts')).environments,
  command: async () => (await import('./suites/command.ts')).command,
  apply: async () => (await import('./suites/apply.ts')).apply,
  controller: async () => (await import('./suites/controller.ts')).controller,
  stalls: async () => (await import('./suites/stalls.ts')).stalls,
  faults: async () => (await import('./suites/faults.ts')).faults,
  proportion: async () => (await import('./suites/proportion.ts')).proportion,
  'new-replica': async () => (await import('./suites/new-replica.ts')).newReplica,
  disk: async () => (await import('./suites/disk.ts')).disk,
  scale: async () => (await import('./suites/scale.ts')).scale,
  'long-history': async () => (await import('./suites/scale.ts')).longHistory,
}

const help = `Usage: npm run bench -- [suite ...] [options]

Suites: ${Object.keys(suites).join(', ')} (default: production)

  --quick      run fewer and shorter rounds, and do not update bench/results
  --dist DIR   measure this build instead of building the project
  --records N  number of records for the suites expiry, identity, lifecycle, clients, proportion, new-replica, disk, scale and long-history (default: 100000)
  --help       print this help
`

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    quick: { type: 'boolean', default: false },
    dist: { type: 'string' },
    records: { type: 'string', default: '100000' },
    help: { type: 'boolean', default: false },
  },
})
const names = positionals.length === 0 ? ['production'] : positionals
const isValid = names.every((name) => Object.hasOwn(suites, name)) && /^[1-9]\d*$/.test(values.records)
if (values.help || !isValid) {
  process.stderr.write(help)
  process.exit(values.help ? 0 : 2)
}

await runWithChildren(async () => {
  const dist = buildProject(values.dist)
  for (const name of names) {
    const run = await suites[name]!()
    await run({
      dist,
      quick: values.quick,
      records: Number(values.records),
      print: (text) => { process.stdout.write(`${text}\n`) },
    })
  }
  return 0
})
