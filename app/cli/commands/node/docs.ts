import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { Command } from 'commander'
import { errorsPage } from '../../../errors-page.ts'
import { explainPathFailure } from '../../failures/path-failure.ts'
import { settingsPage } from './settings-table.ts'

export default function docs (command: Command): void {
  command
    .description('Generates the reference pages for settings and errors.')
    .argument('[directory]', 'Directory of the pages', join('docs', 'reference'))
    .action(writePages)
    .addHelpText('after', `
Examples:
  changewell docs
  changewell docs /tmp/reference`)
}

/** Returns the generated pages of docs/reference, by file name. */
export function referencePages (): Record<string, string> {
  return { 'settings.md': settingsPage(), 'errors.md': errorsPage() }
}

async function writePages (directory: string): Promise<void> {
  try {
    await mkdir(directory, { recursive: true })
    for (const [name, text] of Object.entries(referencePages())) {
      await writeFile(join(directory, name), text)
      process.stdout.write(`${join(directory, name)}\n`)
    }
  } catch (error) {
    throw explainPathFailure(error, directory)
  }
}
