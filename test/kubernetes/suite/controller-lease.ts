import { connect } from 'node:net'
import type { Test } from 'tap'
import { freePort } from '../../support/free-port.ts'
import { matches } from '../../support/matches.ts'
import { logged, type Controller, type Setup } from '../controller-setup.ts'
import { waitFor } from './wait-for.ts'

export async function takeovers (t: Test, setup: Setup): Promise<void> {
  const { namespace } = setup
  const lease = 'leases/changewell-controller'
  const holder = async (): Promise<string> => (await namespace.get(lease)).spec.holderIdentity
  let active = await setup.startController(['--instance', 'first'])
  await setup.manage('web', { A: '1' })
  await namespace.deploy('web')

  /** Returns the controller that has got the signal, after another one has delivered a value. */
  async function replaceWith (name: string, signal: NodeJS.Signals, t: Test): Promise<Controller> {
    const [previous, next] = [active, await setup.startController(['--instance', name])]
    await logged(next, /holds it/)
    await setup.deliver('web', 'A', `before ${name}`)
    t.strictSame(next.proxy.calls.filter(({ method }) => method !== 'GET'), [], 'a waiting controller only reads')
    previous.child.kill(signal)
    await logged(next, /managing the namespace/)
    t.equal(await holder(), name)
    await setup.deliver('web', 'A', name)
    active = next
    return previous
  }

  await t.test('releases the Lease after SIGTERM', async (t) => {
    active.child.kill('SIGTERM')
    matches(t, await active.ended, { code: 0 })
    t.notOk(await holder())
    active = await setup.startController(['--instance', 'second'])
    await setup.settle()
    t.equal((await namespace.get('deployments/web')).metadata.generation, 1, 'the restart restarts no pod')
    matches(t, await (await replaceWith('third', 'SIGTERM', t)).ended, { code: 0 })
  })

  await t.test('becomes ready as a standby only if it reaches Changewell', async (t) => {
    const [wrongPort, readyPort] = [await freePort(), await freePort()]
    const isReady = (): Promise<boolean> => new Promise((resolve) => {
      connect(readyPort, '127.0.0.1').on('error', () => resolve(false)).on('close', () => resolve(true)).end()
    })
    const lost = await setup.startController([`--ready-port=${readyPort}`, `--url=http://127.0.0.1:${wrongPort}`])
    await logged(lost, new RegExp(`warning: .*${wrongPort}`))
    await setup.deliver('web', 'A', 'beside a wrong URL')
    t.equal(await isReady(), false)
    t.strictSame(lost.proxy.calls, [], 'it does not ask for the Lease')
    const standby = await setup.startController([`--ready-port=${readyPort}`])
    await waitFor(isReady, 'the port')
    for (const { child } of [lost, standby]) child.kill('SIGTERM')
    matches(t, await Promise.all([lost.ended, standby.ended]), [{ code: 0 }, { code: 0 }])
  })

  await t.test('takes over from a killed controller', async (t) => {
    await replaceWith('fourth', 'SIGKILL', t)
  })

  await t.test('takes over from a suspended controller, which writes nothing afterwards', async (t) => {
    const suspended = await replaceWith('fifth', 'SIGSTOP', t)
    const before = suspended.writes().length
    suspended.child.kill('SIGCONT')
    matches(t, await suspended.ended, { code: 1, stderr: /lost the Lease/ })
    t.equal(suspended.writes().length, before)
    t.equal(await holder(), 'fifth')
  })

  await t.test('exits as soon as it finds another holder in the Lease', async (t) => {
    await namespace.patch(lease, { spec: { holderIdentity: 'other' } })
    const before = active.proxy.calls.length
    matches(t, await active.ended, { code: 1, stderr: /lost the Lease changewell-controller. other holds it/ })
    const reads = active.proxy.calls.slice(before).filter(({ method, path }) => method === 'GET' && path.includes('/leases/'))
    t.equal(reads.length, 1)
  })
}
