/* Removes what the previous scenario has left in the cluster. */
import { kubectl, run } from '../support/commands.ts'
import { scenarioNamespaces } from '../support/namespace.ts'

await run('nft', ['add table inet scenario; delete table inet scenario'])
const names = await scenarioNamespaces()
if (names.length > 0) await kubectl('delete', 'namespace', ...names, '--wait=false')
// Otherwise, each pod would take its time to stop.
for (const name of names) await kubectl('delete', 'pods', '--all', '--namespace', name, '--now')
if (names.length > 0) await kubectl('delete', 'namespace', ...names, '--ignore-not-found')
