import { stdout } from 'node:process'
import type { Command } from 'commander'
import { numberText } from '../../../lib/amounts.ts'
import { mayInherit, warnOfOmittedInheritance } from '../../api/omitted-inheritance.ts'
import { readDumpLines } from '../../api/read-dump.ts'
import { isStandardOutput, saveOrPrint } from '../../files/standard-output.ts'
import { openStreamCall } from '../../api/call.ts'
import { addNodeOptions } from '../../options/node-options.ts'
import { throwPathFailure } from '../../failures/path-failure.ts'
import { momentOption } from '../../options/moment.ts'
import type { Moment } from '../../api/subtree.ts'
import { withProgress } from '../../terminal/progress.ts'

interface Options {
  url: string
  tenant?: string
  at?: Moment
}

export default function dump (command: Command): void {
  addNodeOptions(command)
    .description('Saves all current tenants, collections, schemas and values as JSON lines, at one revision. A dump has no history. ' +
      'Use `changewell backup` for disaster recovery.')
    .argument('[file]', 'File, or - for standard output', '-')
    .option('--tenant <tenant>', 'Save only this tenant and its child tenants, without inherited values and schemas')
    .addOption(momentOption('--at <time>', 'Save the data at an earlier revision or time'))
    .action(run)
    .addHelpText('after', `
Examples:
  changewell dump monday.ndjson
  changewell dump --tenant acme | jq -c 'select(.entry) | .entry | [.key, .data]'`)
}

async function run (path: string, { url, tenant, at }: Options): Promise<void> {
  const send = await openStreamCall(url)
  const { body } = await send('GET', `/snapshot?${new URLSearchParams({ ...tenant !== undefined && { tenant }, ...at })}`)
  // `tenant` can be an id. The header has the name.
  let name: string | undefined
  const keys = await withProgress({ label: 'saving', unit: 'keys', total: null }, (update) => {
    const check = async (written: AsyncIterable<Buffer>): Promise<number> => {
      let count = 0
      for await (const { kind, content } of readDumpLines(written, url)) {
        if (kind === 'dump') name = (JSON.parse(content.toString()) as { tenant?: string }).tenant
        if (kind === 'entry') update(++count)
      }
      return count
    }
    return saveOrPrint(path, body, check)
  }).finally(() => body.destroy()).catch(throwPathFailure(path))
  if (!isStandardOutput(path)) stdout.write(`Saved ${numberText(keys)} keys in ${path}.\n`)
  if (name === undefined) return
  // The ancestors may have had other collections at an earlier time.
  if (at !== undefined || await mayInherit(send, name)) warnOfOmittedInheritance('the dump', name)
}
