/* The results of rollouts for readers that cannot try a change. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { tempDir } from '../../support/temp-dir.ts'
import type { Setup } from '../controller-setup.ts'
import { waitFor } from './wait-for.ts'

async function deploy (setup: Setup, name: string): Promise<void> {
  await setup.manage(name, { A: '1', B: '1' })
  await setup.namespace.deploy(name)
  await setup.report(name, ({ readiness }) => readiness.state === 'ready')
}

/** Returns the path of the rollout. */
async function rollOut (setup: Setup, name: string, ...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await setup.changewell('put', `${setup.namespace.name}/${name}`, '--text', ...args, '--stages', '50%:1s')
  if (code !== 0) throw new Error(stderr)
  return `/rollouts/${stdout.trim()}`
}

async function resultsOf (setup: Setup, path: string): Promise<Record<string, string>> {
  const { results } = await setup.get(path)
  return Object.fromEntries(results?.programs.map(({ name, result }: any) => [name, result]) ?? [])
}

/** Makes the extra pods ready until the rollout has stored its values. */
function untilStored (setup: Setup, path: string): Promise<void> {
  return waitFor(async () => {
    const { items } = await setup.namespace.get('pods?labelSelector=changewell.io/trial-of&fieldSelector=status.phase=Pending')
    for (const { metadata } of items) await setup.namespace.setReady(metadata.name)
    return (await setup.get(path)).revision !== undefined
  }, 'the last write')
}

export async function blockedTrials (t: Test, setup: Setup): Promise<void> {
  const { namespace } = setup
  await setup.keepController()

  async function deployEdited (name: string): Promise<void> {
    await deploy(setup, name)
    await namespace.patch(`configmaps/${name}`, { data: { B: 'edited' } })
    await setup.report(name, ({ state }) => state === 'rejected')
  }

  await t.test('stores nothing until an edit is taken back, also if the pods get another source', async (t) => {
    await deployEdited('web')
    const path = await rollOut(setup, 'web', 'A', '2')
    await waitFor(async () => (await setup.get(path)).state === 'paused', 'the pause')
    t.strictSame(await resultsOf(setup, path), { web: 'blocked' })
    t.match((await setup.get(path)).reason, /kubectl-patch also sets B in configmap\/web.*delete them from the object/)

    await setup.manage('more', { C: '1' })
    const volumes = [{ name: 'more', configMap: { name: 'more' } }]
    await namespace.patch('deployments/web', { spec: { template: { spec: { volumes } } } })
    await namespace.rollOut('web')
    await setup.report('web', ({ collections }) => collections.length === 2)
    await setup.settle()
    t.equal((await setup.get(path)).revision, undefined)

    await namespace.patch('configmaps/web', { data: { B: null } })
    await untilStored(setup, path)
    t.strictSame(await resultsOf(setup, path), { web: 'tried' })
    await setup.arrival('web', 'A', '2')
  })

  await t.test('tries a change that adopts the edit', async (t) => {
    await deployEdited('api')
    const path = await rollOut(setup, 'api', 'B', 'edited')
    await untilStored(setup, path)
    t.strictSame(await resultsOf(setup, path), { api: 'tried' })
  })
}

export async function untriedReaders (t: Test, setup: Setup): Promise<void> {
  const { namespace } = setup
  await setup.keepController()

  await t.test('names an empty Deployment and a CronJob beside the one that tries', async (t) => {
    await deploy(setup, 'web')
    const { metadata: { uid }, spec: { template: { spec } } } = await namespace.get('deployments/web')
    await namespace.deploy('empty', 0, spec)
    const ownerReferences = [{ apiVersion: 'batch/v1', kind: 'Job', name: 'mail-29981520', uid, controller: true }]
    await namespace.create('pods', { metadata: { name: 'mail', ownerReferences }, spec })
    for (const name of ['deployment/empty', 'cronjob/mail']) await setup.report(name, ({ job }) => job)
    const path = await rollOut(setup, 'web', 'A', '2')
    await untilStored(setup, path)
    t.strictSame(await resultsOf(setup, path), { web: 'tried', 'deployment/empty': 'untried', 'cronjob/mail': 'untried' })
  })

  await t.test('does not count a sealed key as tried if no Secret carries it', async (t) => {
    const folder = tempDir(t)
    writeFileSync(join(folder, 'value'), 'hunter2')
    await setup.changewell('recipients', 'create', namespace.name, 'shop', '--private-key-file', join(folder, 'key'))
    await deploy(setup, 'api')
    const path = await rollOut(setup, 'api', 'PASSWORD', '--seal', '--file', join(folder, 'value'))
    await untilStored(setup, path)
    t.strictSame(await resultsOf(setup, path), { api: 'untried' })
  })
}
