import { stderr, stdin } from 'node:process'
import { isSealed } from '../../../model/sealed/format.ts'
import { openStreamCall } from '../api/call.ts'
import { findEffective } from '../api/inheritance.ts'
import type { Target } from '../api/target.ts'
import { confirm } from '../terminal/confirm.ts'
import { printWarning } from '../terminal/print-warning.ts'

/** Asks a person before plain text replaces a sealed value. An undo would not remove the secret from the history. */
export async function confirmPlainText (url: string, target: Target, key: string, data: Buffer): Promise<void> {
  if (!stderr.isTTY || isSealed(data)) return
  const current = await findEffective(await openStreamCall(url), target, key)
  if (current === null || !isSealed(current.data.bytes)) return
  printWarning('the current value is sealed, but the new one is plain text. To encrypt it, use put --seal.')
  if (stdin.isTTY && stdin.readable) await confirm('Send it as plain text?', 'the write')
}
