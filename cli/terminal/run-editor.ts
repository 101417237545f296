import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { ExplainedError } from '../../lib/explained-error.ts'

/** As in Git, the variables contain shell code, such as `code --wait`. */
// eslint-disable-next-line no-template-curly-in-string
const script = 'eval "exec ${VISUAL:-${EDITOR:-vi}} \\"\\$1\\""'

/**
 * Opens a file in the editor of the user, and waits until the editor exits.
 *
 * @throws ExplainedError if the editor fails
 */
export async function runEditor (path: string): Promise<void> {
  // The terminal sends Ctrl-C to both processes, and some editors use it as a command.
  const ignore = (): void => {}
  process.on('SIGINT', ignore)
  try {
    const editor = spawn('/bin/sh', ['-c', script, 'sh', path], { stdio: 'inherit' })
    const [code, signal] = await once(editor, 'close') as [number | null, NodeJS.Signals | null]
    if (code === 127) throw new ExplainedError('the editor was not found. Set VISUAL or EDITOR to a program such as nano.')
    if (code !== 0) throw new ExplainedError(`the editor failed (${signal ?? `exit code ${code}`}). Nothing was written.`)
  } finally {
    process.off('SIGINT', ignore)
  }
}
