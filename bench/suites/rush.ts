import { join, resolve } from 'node:path'
import { buildFleet } from '../clients/go-fleet.ts'
import { describeMachine } from '../measure/machine.ts'
import { publish } from '../report/publish.ts'
import { crowd } from '../rush/crowd.ts'
import { etcdCrowd } from '../rush/etcd-crowd.ts'
import { rollingRestart } from '../rush/rolling-restart.ts'
import { makeCertificates } from '../servers/certificates.ts'
import { withDataFolder, type SuiteOptions } from './setup.ts'

/** Measures thousands of replicas that start together, return after a crash, and move during a rolling restart. */
export function rush (options: SuiteOptions): Promise<void> {
  const { dist, quick } = options
  const [count, idleMs] = quick ? [450, 3000] : [9000, 15_000]
  return withDataFolder(async (folder) => {
    const certs = resolve(join(folder, 'certs'))
    const mutualTls = await makeCertificates(dist, certs)
    const setup = { dist, folder, certs, mutualTls, startReplicas: buildFleet(folder) }
    await publish('rush', [
      '# A rush of replicas', '',
      'Measured once with `npm run bench -- rush`, which needs Go. The replicas use the Go library, with mutual TLS. ' +
        'All processes share the cores.', '',
      ...await crowd(setup, count, await etcdCrowd(setup, count), idleMs),
      ...await rollingRestart(setup, count / 3, idleMs),
      'Machine:', '', ...(await describeMachine(folder)).map((line) => `- ${line}`), '',
    ].join('\n'), options)
  })
}
