import type { Command } from 'commander'
import type { Settings, Tenant } from '../../../presentation/responses.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import type { DefaultStages, StageRequest } from '../../../model/rollout-record.ts'
import { isMistypedPercent, percentOf } from '../../../model/trial.ts'
import { stagesText } from '../../../model/stage-notation.ts'
import { openCall, type Call } from '../../api/call.ts'
import { tenantPath } from '../../api/paths.ts'
import { unlessMissing } from '../../api/subtree.ts'
import { settingsPath, updateSettings } from '../../api/update-settings.ts'
import { addNodeCommand, type NodeOptions } from '../../options/node-options.ts'
import { printJson } from '../../terminal/print-json.ts'
import { printRows } from '../../terminal/print-rows.ts'
import { shellWord } from '../../../lib/shell-word.ts'
import { parseStagesArgument } from '../../writes/write-options.ts'
import { assertKnowsPercentages } from '../../api/old-node.ts'

/** Adds the subcommand `rollouts defaults`. */
export function addDefaultStages (command: Command): void {
  addNodeCommand(command, 'defaults', 'List or set the stages of proposals that change a value in the tenant or its descendants, ' +
    'also by inheritance. A proposal can name other stages, or --stages none. To enforce stages, use changewell protect. Requires the role admin.')
    .argument('[tenant]', 'Name or id of a tenant')
    .argument('[stages]', 'Its new default stages, such as 5%:10m,25%:30m or canary:10m, or none', parseStagesArgument)
    .action(defaults)
}

async function defaults (
  reference: string | undefined, stages: StageRequest[] | undefined, { url, json }: NodeOptions
): Promise<void> {
  const call = await openCall(url)
  const { defaultStages: all = [] } = (await call<Settings>('GET', settingsPath)).body
  if (reference === undefined) return print(all, json)

  const tenant = await findTenant(call, reference)
  const isOwn = (entry: DefaultStages): boolean => [reference, tenant?.name, tenant?.id].includes(entry.tenant)
  const added = stages === undefined || stages.length === 0 ? [] : [{ tenant: reference, stages }]
  // The entry of a deleted tenant can still be shown and removed.
  if (tenant === null && (!all.some(isOwn) || added.length > 0)) {
    throw new ExplainedError(`the tenant ${reference} does not exist. To list the tenants, run: changewell tenants`)
  }
  if (stages === undefined) return print(all.filter(isOwn), json)

  for (const { ring: label } of stages) await assertUsable(call, tenant!, label)
  await updateSettings(url, ({ defaultStages = [], healthChecks = [] }) => {
    for (const { check } of stages) {
      if (check === undefined || healthChecks.some(({ name }) => name === check)) continue
      throw new ExplainedError(`there is no health check ${check}. Register it with: changewell checks set ${check} URL`)
    }
    return { defaultStages: [...defaultStages.filter((entry) => !isOwn(entry)), ...added] }
  })
  print([{ tenant: reference, stages }], json)
}

/** The node would accept a wrong name here, and then refuse each proposal. */
async function assertUsable (call: Call, tenant: Tenant, stage: string): Promise<void> {
  const ring = `${tenant.name}/${stage}`
  if ((await findTenant(call, ring))?.ring === true) return
  if (isMistypedPercent(stage)) {
    throw new ExplainedError(`the stage ${shellWord(stage)} is neither a ring nor a percentage. Write a percentage as in 5%:10m.`, 2)
  }
  if (percentOf(stage) === undefined) {
    throw new ExplainedError(`there is no ring ${ring}. Create it with: changewell tenants create ${shellWord(ring)} --ring`)
  }
  await assertKnowsPercentages(call, stage)
}

async function findTenant (call: Call, reference: string): Promise<Tenant | null> {
  const response = await unlessMissing(call<Tenant>('GET', tenantPath(reference)))
  return response?.body ?? null
}

function print (defaultStages: DefaultStages[], json: true | undefined): void {
  if (json) printJson({ defaultStages })
  else printRows(['TENANT', 'STAGES'], defaultStages.map(({ tenant, stages }) => [tenant, stagesText(stages)]))
}
