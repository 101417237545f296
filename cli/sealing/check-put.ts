import { stderr, stdin } from 'node:process'
import { valueFaultOf } from '../../model/sealed/faults.ts'
import { isSealed } from '../../model/sealed/format.ts'
import { openStreamCall } from '../api/call.ts'
import { findEffective } from '../api/inheritance.ts'
import type { Target } from '../api/target.ts'
import { confirm } from '../terminal/confirm.ts'
import { printFindings, warnAboutValues } from './check-values.ts'

/** Checks one value, and asks a person before plain text replaces a sealed one. Scripts save that request. */
export async function checkPut (url: string, target: Target, key: string, data: Buffer): Promise<void> {
  if (isSealed(data)) return await warnAboutValues(url, [{ type: 'put', ...target, key, data }], [target])
  const current = stderr.isTTY ? await findEffective(await openStreamCall(url), target, key) : null
  const replaced = current?.data.bytes.toString() ?? ''
  const type = valueFaultOf({ ...target, key }, data.toString(), replaced)
  if (type !== null) printFindings([{ type, ...target, key }])
  if (isSealed(replaced) && stdin.isTTY && stdin.readable) await confirm('Send it as plain text?', 'the write')
}
