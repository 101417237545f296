import { stderr, stdin } from 'node:process'
import { createInterface } from 'node:readline'
import { Writable } from 'node:stream'
import { escapeControls } from '../../../lib/escape-controls.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { control } from './guard.ts'

/**
 * Asks a question on the terminal, and returns the answer without the line break.
 *
 * @param isSecret true to hide the answer
 * @throws ExplainedError after Ctrl-C or Ctrl-D
 */
export async function ask (question: string, isSecret = false): Promise<string> {
  // The question goes to standard error, because standard output can be a file.
  const output = new Writable({
    write (chunk: Buffer, _encoding, done) {
      // The line editor moves the cursor with control sequences.
      if (!isSecret) stderr.write(stderr.isTTY ? control(chunk.toString()) : chunk)
      done()
    },
  })
  Object.assign(output, { columns: stderr.columns })
  const terminal = createInterface({ input: stdin, output, terminal: isSecret || stderr.isTTY })
  // The terminal now no longer shows what the user types.
  if (isSecret) stderr.write(question)
  const answer = await new Promise<string | null>((resolve) => {
    terminal.question(escapeControls(question), resolve)
    // Ctrl-C and Ctrl-D close the interface without an answer.
    terminal.once('close', () => resolve(null))
  })
  terminal.close()
  if (isSecret || answer === null) stderr.write('\n')
  if (answer === null) throw new ExplainedError('canceled, nothing was changed')
  return answer
}
