import { stdout } from 'node:process'
import type { WrittenKey } from '../../../model/api/responses.ts'

/** Prints the response to a write: the whole response as JSON, or only its revision. */
export function printRevision (response: Partial<Pick<WrittenKey, 'revision'>>, asJson: boolean | undefined): void {
  stdout.write(asJson ? `${JSON.stringify(response)}\n` : `revision ${response.revision}\n`)
}
