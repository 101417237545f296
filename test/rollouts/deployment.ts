/* The two reports of a controller for a Deployment. */
import type { Test } from 'tap'
import type { Readiness } from '../../model/consumer.ts'
import type { TestNode } from '../support/node.ts'
import { Instance, type InstanceOptions } from './fleet.ts'

type Node = Pick<TestNode, 'url'>
type Options = InstanceOptions & { name: string }

export function startWorkload (t: Test, node: Node, options: Options): Promise<Instance> {
  const instance = `shop/deployment/${options.name}`
  return startReady(t, node, { ...options, instance, announces: false }, { workload: true })
}

/** The spare confirms a trial only with `catchUp`. */
export async function startSpare (t: Test, node: Node, options: Options): Promise<Instance> {
  const instance = `${options.name}-trial-x7k2p`
  const spare = await startReady(t, node, { ...options, instance }, { spare: true })
  spare.isSlow = true
  return spare
}

/** Changes fields in this and all later reports. */
export async function update (
  instance: Instance, facts: { readiness?: Readiness, [field: string]: unknown }
): Promise<void> {
  instance.facts = { ...instance.facts, ...facts }
  await instance.report()
}

async function startReady (t: Test, node: Node, options: Options, facts: object): Promise<Instance> {
  const instance = await Instance.start(node, options)
  t.teardown(() => instance.kill())
  await update(instance, { ...facts, readiness: { state: 'ready' } })
  return instance
}
