import { cpSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { project } from '../../support/project.ts'
import { run } from './commands.ts'

/** Runs the code blocks of a page as in one shell: later blocks see the functions and the token of earlier ones. */
export class Page {
  /** The working directory, with a copy of `deploy`. */
  readonly folder = mkdtempSync(join(tmpdir(), 'page-'))
  /** The blocks by their heading and number, such as "Restore a backup 2". */
  readonly #blocks = new Map<string, string>()
  readonly #used = new Set<string>()

  constructor (path: string) {
    for (const section of readFileSync(join(project, path), 'utf8').split(/^## /m)) {
      const heading = section.split('\n', 1)[0]!.replace('# ', '')
      const blocks = [...section.matchAll(/^ *```.*?\n(.*?)^ *```$/gms)]
      for (const [index, block] of blocks.entries()) this.#blocks.set(`${heading} ${index + 1}`, block[1]!)
    }
    cpSync(join(project, 'deploy'), join(this.folder, 'deploy'), { recursive: true })
    writeFileSync(join(this.folder, 'shell-state'), 'CHANGEWELL_TOKEN=\n')
  }

  /** The names of the blocks that have not run. */
  get unused (): string[] {
    return [...this.#blocks.keys()].filter((name) => !this.#used.has(name))
  }

  /** Runs a block with the images of the cluster, and returns its output. Rejects if a command fails. */
  run (name: string, adapt = (block: string) => block): Promise<string> {
    const block = this.#blocks.get(name)
    if (block === undefined) throw new Error(`the page has no block "${name}"`)
    this.#used.add(name)
    return this.shell(adapt(block.replaceAll('registry.example.org/', '')))
  }

  shell (commands: string): Promise<string> {
    const script = `. ./shell-state\n${commands}\n{ declare -f; declare -p CHANGEWELL_TOKEN; } > shell-state`
    return run('bash', ['-e', '-o', 'pipefail', '-c', script], { cwd: this.folder })
  }
}
