import { stderr, stdout } from 'node:process'
import type { WrittenKey } from '../../presentation/responses.ts'

/** Prints the response to a write: the whole response as JSON, or only its revision. */
export function printRevision (
  response: Partial<Pick<WrittenKey, 'revision'>> & { unchanged?: boolean }, asJson: boolean | undefined
): void {
  if (response.unchanged === true) stderr.write('changewell: nothing was written, because the collection already has this setting\n')
  stdout.write(asJson ? `${JSON.stringify(response)}\n` : `revision ${response.revision}\n`)
}
