import { stderr } from 'node:process'
import { InvalidArgumentError, type Command } from 'commander'
import { escapeLine } from '../../../lib/escape-controls.ts'
import type { Settings } from '../../../presentation/responses.ts'
import { callOnce } from '../../api/call.ts'
import { printJson } from '../../terminal/print-json.ts'
import { printRows } from '../../terminal/print-rows.ts'
import { addNodeCommand, type NodeOptions } from '../../options/node-options.ts'

export default function settings (command: Command): void {
  command
    .usage('[options]')
    .description('Shows and changes the settings that all nodes of a cluster share.')
    .addHelpText('afterAll', `
Examples:
  changewell settings
  changewell settings set heartbeat=50ms history=90d
  changewell settings set historyDays=null`)

  addNodeCommand(command, 'list', 'List the settings', true).action(async ({ url, json }: NodeOptions) => {
    print(await callOnce(url, 'GET', '/cluster/settings'), json)
  })
  addNodeCommand(command, 'set', 'Change settings on all nodes, without a restart')
    .argument('<settings...>', 'Settings such as historyDays=90 or history=90d. Values are JSON: null removes a limit.', addSetting)
    .action(async (changes: object, { url, json }: NodeOptions) => {
      print(await callOnce(url, 'PUT', '/cluster/settings', changes), json)
    })
}

/** The end of a setting's name for each unit, and the factor to the unit of the setting. */
const units: Record<string, [suffix: string, factor: number]> = {
  ms: ['Ms', 1], s: ['Ms', 1000], d: ['Days', 1], MB: ['Bytes', 1e6], GB: ['Bytes', 1e9], TB: ['Bytes', 1e12],
}

function addSetting (text: string, others: object = {}): object {
  const [, name, value] = /^(\w+)=(.+)$/s.exec(text) ?? []
  if (name === undefined) throw new InvalidArgumentError('Write the name and the value, such as historyDays=90.')
  const [, amount, unit = ''] = /^(\d+)([a-z]+)$/i.exec(value!) ?? []
  if (amount !== undefined && Object.hasOwn(units, unit)) {
    const [suffix, factor] = units[unit]!
    return { ...others, [name.endsWith(suffix) ? name : name + suffix]: Number(amount) * factor }
  }
  try {
    return { ...others, [name]: JSON.parse(value!) }
  } catch {
    throw new InvalidArgumentError(`The value of ${name} is not valid JSON. Write a number, a number with a unit (${Object.keys(units).join(', ')}), null or a JSON list.`)
  }
}

function print (body: Settings, json: true | undefined): void {
  const { missingTenants = [], ...values } = body
  if (json) printJson(body)
  else printRows(['SETTING', 'VALUE'], Object.entries(values).map(([name, value]) => [name, JSON.stringify(value)]))
  for (const name of missingTenants) stderr.write(`changewell: the tenant ${escapeLine(name)} does not exist. Check its spelling.\n`)
}
