/* Prints the pods, events and logs of a scenario that has failed. */
import { attempt } from '../support/commands.ts'
import { Namespace, scenarioNamespaces } from '../support/namespace.ts'

const linesMax = 40

for (const name of await scenarioNamespaces()) {
  await print(name, 'get', 'pods,persistentvolumeclaims', '--output=wide')
  await print(name, 'events')
  for (const { metadata, status } of await new Namespace(name).pods()) {
    for (const container of [...status.initContainerStatuses ?? [], ...status.containerStatuses ?? []]) {
      if (container.restartCount > 0) await print(name, 'logs', metadata.name, '--container', container.name, '--previous')
      await print(name, 'logs', metadata.name, '--container', container.name)
    }
  }
}

async function print (namespace: string, ...args: string[]): Promise<void> {
  const { stdout, stderr } = await attempt('kubectl', ['--namespace', namespace, ...args])
  console.log([`\n$ kubectl --namespace ${namespace} ${args.join(' ')}`, ...(stdout + stderr).trimEnd().split('\n').slice(-linesMax)].join('\n'))
}
