import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { Command } from 'commander'
import { errorsPage } from '../../../app/errors-page.ts'
import { explainPathFailure } from '../../failures/path-failure.ts'
import { commandsPage } from './commands-page.ts'
import { settingsPage } from './settings-table.ts'

export default function docs (command: Command, loadAll: () => Promise<readonly Command[]>): void {
  command
    .description('Generates the reference pages for settings, errors and commands.')
    .argument('[directory]', 'Directory of the pages', join('docs', 'reference'))
    .action(async (directory: string) => writePages(directory, await loadAll()))
    .addHelpText('after', `
Examples:
  changewell docs
  changewell docs /tmp/reference`)
}

async function writePages (directory: string, commands: readonly Command[]): Promise<void> {
  const pages = { 'settings.md': settingsPage(), 'errors.md': errorsPage(), 'commands.md': commandsPage(commands) }
  try {
    await mkdir(directory, { recursive: true })
    for (const [name, text] of Object.entries(pages)) {
      await writeFile(join(directory, name), text)
      process.stdout.write(`${join(directory, name)}\n`)
    }
  } catch (error) {
    throw explainPathFailure(error, directory)
  }
}
