import { join } from 'node:path'
import { stderr } from 'node:process'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { isSealed } from '../../../model/sealed/format.ts'
import { warnIfPublic, type KeyValue, type Opener } from '../../sealing/opener.ts'
import type { Files } from './destination.ts'

type Render = (values: KeyValue[]) => Promise<Files>

/**
 * Returns a function that opens the sealed values before it renders the files.
 *
 * @param destination the path of the file or the folder
 */
export function renderOpened (render: Render, opener: Opener, destination: string): Render {
  const warned = new Set<string>()
  return async (values) => {
    const opened = await opener.openAll(values)
    const secrets = opener.hasKeys ? opened.filter((_, at) => isSealed(values[at]!.data)) : []
    if (secrets.length === 0) return await render(opened)
    const files = await render(opened).catch(hideReason)
    // An existing file keeps its mode.
    const paths = files.has('') ? [''] : (await render(secrets)).keys()
    for (const path of paths) if (!warned.has(path) && await warnIfPublic(join(destination, path))) warned.add(path)
    return files
  }
}

/** Every reader of the tenant sees the reason of a rejection, and this one can describe an opened value. */
function hideReason (error: Error): never {
  stderr.write(`changewell: ${error.message}\n`)
  throw new ExplainedError('the values do not fit the format of the files. Only the output of sync has the reason, because values are sealed.')
}
