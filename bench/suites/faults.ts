import { execFileSync } from 'node:child_process'
import { mkdtemp } from 'node:fs/promises'
import { join } from 'node:path'
import { clusterFaults, memberFaults, type Fault } from '../../test/support/cluster/faults.ts'
import { withoutFaults } from '../../test/support/disks/faulty-calls.ts'
import { without } from '../../test/support/requirements.ts'
import { runProgram } from '../children.ts'
import { changewellSystem } from '../faults/changewell.ts'
import { etcdSystem } from '../faults/etcd.ts'
import { measureFault, writeIntervalMs, type Outage, type Pause, type Scenario } from '../faults/measure-fault.ts'
import { describeMachine } from '../measure/machine.ts'
import { renderMarkdown, renderTable } from '../report/markdown.ts'
import { publish } from '../report/publish.ts'
import { withDataFolder, type SuiteOptions } from './setup.ts'

const faultSeconds = 16

const scenarios: Scenario[] = [
  ...Object.entries<Fault>(memberFaults).flatMap(([name, fault]) => [
    { name: `leader: ${name}`, fault, victim: 0 },
    { name: `follower: ${name}`, fault, victim: 1 },
  ]),
  ...Object.entries<Fault>(clusterFaults).map(([name, fault]) => ({ name: `all: ${name}`, fault, victim: 0 })),
]

/** Measures how long faults of disks and networks stop writes and deliveries. A quick run has only the first fault. */
export async function faults (options: SuiteOptions): Promise<void> {
  const missing = withoutFaults() || without('etcd')
  if (missing !== false) throw new Error(`the suite faults cannot run: ${missing}`)
  const etcd = execFileSync('which', ['etcd'], { encoding: 'utf8' }).trim()
  const [etcdVersion] = /\d+\.\d+\.\d+/.exec(await runProgram([etcd, '--version']))!
  await withDataFolder(async (folder) => {
    const rows = [['fault', 'without writes, s', 'etcd', 'without deliveries, s', 'etcd', 'new terms', 'etcd']]
    for (const scenario of options.quick ? scenarios.slice(0, 1) : scenarios) {
      const outages = await measureBoth(scenario, options.dist, etcd, await mkdtemp(join(folder, 'fault-')))
      const row = [
        scenario.name,
        ...outages.map(({ writes }) => textOf(writes)),
        ...outages.map(({ deliveries }) => textOf(deliveries)),
        ...outages.map(({ terms }) => String(terms)),
      ]
      options.print(row.join(' | '))
      rows.push(row)
    }
    await publish('faults', renderMarkdown({
      title: 'Faults of disks and networks',
      introduction: [
        `Measured with \`npm run bench -- faults\`, beside etcd ${etcdVersion} with pre-votes. Each fault runs once, for ` +
        `${faultSeconds} seconds, in a new cluster of three with default timeouts. A write of 2 kB starts every ${writeIntervalMs} ms, ` +
        'on one of the two other members. The table has the longest pause between two acknowledged writes, and between two ' +
        'deliveries to one reader. "Over" marks a pause that had not ended.',
        renderTable(rows),
        'Each member has readers that know all members: replicas of the Node.js library, or watches on the JSON gateway of ' +
        'etcd. A watch requires a leader, and continues on the next member when it ends.',
        'Each write has its own key. Changewell runs the writes to one key in turn, so a slow disk could not keep up with them.',
        'strace delays or fails the system calls that wait for the disk. A slow disk needs 500 ms for each. TCP proxies ' +
        'between the members simulate the network, and delay each direction between sites. Clients reach all members directly.',
      ],
      machine: await describeMachine(folder),
      sections: [],
    }), options)
  })
}

/** Both clusters run at the same time, because they mostly wait. */
async function measureBoth (scenario: Scenario, dist: string, etcd: string, folder: string): Promise<Outage[]> {
  const ends: Array<() => unknown> = []
  const teardown = (end: () => unknown): void => { ends.unshift(end) }
  try {
    const systems = [
      await changewellSystem(dist, { folder: join(folder, 'changewell'), teardown }),
      await etcdSystem(etcd, { folder: join(folder, 'etcd'), teardown }),
    ]
    return await Promise.all(systems.map((system) => measureFault(system, scenario, faultSeconds, { teardown })))
  } finally {
    for (const end of ends) await end()
  }
}

function textOf ({ seconds, hasEnded }: Pause): string {
  return hasEnded ? seconds.toFixed(1) : `over ${Math.floor(seconds)}`
}
