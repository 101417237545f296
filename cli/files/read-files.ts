import { readFile, stat } from 'node:fs/promises'
import { join, sep } from 'node:path'
import { InvalidArgumentError, Option, type Command } from 'commander'
import { shortList } from '../../lib/amounts.ts'
import { escapeLine } from '../../lib/escape-controls.ts'
import { ExplainedError } from '../../lib/explained-error.ts'
import type { Item, Source } from '../api/item.ts'
import { isTextFile, keyOfPath } from '../../formats/config/file-names.ts'
import { extensions, formatOf, toJson, toMembers, type ParseOptions } from './format.ts'
import { flattenMembers } from './flatten-members.ts'
import { listFolder } from './list-folder.ts'
import { checkSize } from '../../formats/config/parse/convert.ts'
import { decodeText, encodingOf } from '../../formats/config/parse/decode-text.ts'
import type { Selection } from '../../formats/config/parse/documents.ts'
import { assertNoPlaceholder } from '../../formats/config/parse/placeholder.ts'
import type { Target } from '../api/target.ts'

export interface FileOptions {
  allFiles?: true
  documents?: Selection
  flatten?: true
  keepDots?: true
  /** The patterns of secret keys. With them, no message quotes a file. */
  seal?: string[]
}

export interface Files {
  source: Source
  /** Places that other programs read differently. Each warning starts with the file. */
  warnings: string[]
  /** Hidden files and folders, which are ignored. */
  hidden: string[]
  /** Files that are ignored without `allFiles`. */
  others: string[]
}

/** Adds the options of `openFiles` to a command. */
export function addFileOptions (command: Command): Command {
  return command
    .option('--all-files', 'In a folder, also read .jsonc, .toml and .properties files, and read all other files as text')
    .option('--documents <numbers>', 'Documents to merge if a file has several, such as 2 or 1,3 or all. Later documents win.', parseSelection)
    .option('--flatten', 'Make a dotted key, such as db.port, from each nested field of a single file')
    .addOption(new Option('--keep-dots', 'Like --flatten, but write a dot inside a name as \\., so that --nest restores the name').implies({ flatten: true }))
}

function parseSelection (text: string): Selection {
  if (text === 'all') return text
  if (!/^[1-9]\d*(,[1-9]\d*)*$/.test(text)) throw new InvalidArgumentError('Write numbers from 1, such as 2 or 1,3, or write all.')
  return text.split(',').map(Number)
}

/**
 * Reads a folder or a file as the values of a collection. In a folder, each file is a value. In a single file, each
 * top-level field is a value. Each file is read once, so that a later change of the file has no effect.
 *
 * @throws ExplainedError; any error of the file system
 */
export async function openFiles (path: string, target: Target, options: FileOptions = {}): Promise<Files> {
  const warnings: string[] = []
  const { documents, seal } = options
  const warn = (warning: string): void => { warnings.push(warning) }
  const parsing = { documents, warn, hasSecrets: seal !== undefined }
  const items: Item[] = [{ place: path, ...target }]
  const files: Files = { async * source () { yield * items }, warnings, hidden: [], others: [] }
  if (!(await stat(path)).isDirectory()) {
    const members = await readMembers(path, parsing)
    for (const [key, data] of options.flatten ? await flattened(members, path, options, warn) : members) {
      items.push({ place: path, ...target, value: { key, data } })
    }
    return files
  }
  if (options.flatten) throw new ExplainedError(`${path} is a folder, but --flatten needs a single file.`, 2)
  const found = listFolder(path)
  for (const file of found.files) {
    // Existing folders have files such as README.md and secrets.properties, which must not become keys by default.
    if (options.allFiles || /\.(json|ya?ml|env)$/i.test(file)) {
      const key = keyOfPath(file.slice(join(path, '/').length).replaceAll(sep, '/'))
      items.push({ place: file, ...target, value: { key, data: await readValue(file, parsing) } })
    } else {
      files.others.push(file)
    }
  }
  return { ...files, hidden: found.hidden }
}

async function readValue (path: string, options: Required<ParseOptions>): Promise<Buffer> {
  // A pipe would block the command.
  if (!(await stat(path)).isFile() && isTextFile(path)) throw new ExplainedError(`${escapeLine(path)} is not a regular file. Remove or hide it.`)
  const content = await readContent(path)
  if (!isTextFile(path)) return toJson(content, formatOf(path)!, path, options)
  assertNoPlaceholder(content, path)
  checkSize(content, 'text', path)
  const text = decodeText(content, path, 'keep')
  if (text.includes('\0')) throw new ExplainedError(`${escapeLine(path)} is a binary file. Remove or hide it.`)
  if (encodingOf(content) !== 'utf-8') options.warn(`${path}: the text is converted from UTF-16, and an export writes it as UTF-8.`)
  return Buffer.from(JSON.stringify(text))
}

async function readMembers (path: string, options: ParseOptions): Promise<Map<string, Buffer>> {
  const format = formatOf(path)
  if (format === null) throw new ExplainedError(`${path} has an unknown format. Choose a ${extensions} file, or a folder.`, 2)
  const members = await toMembers(await readContent(path), format, path, options)
  if (members === null) throw new ExplainedError(`${escapeLine(path)} must contain an object, because each field becomes a key.`)
  return members
}

function readContent (path: string): Promise<Buffer> {
  return readFile(path).catch((error: NodeJS.ErrnoException) => {
    throw error.code === 'ERR_FS_FILE_TOO_LARGE' ? new ExplainedError(`${escapeLine(path)} is larger than 2 GiB. Split the file.`) : error
  })
}

async function flattened (
  members: Map<string, Buffer>, path: string, { keepDots }: FileOptions, warn: (warning: string) => void
): Promise<Map<string, Buffer>> {
  const ambiguous: string[] = []
  const onAmbiguous = (key: string): void => { ambiguous.push(key) }
  const flat = await flattenMembers(members, path, { keepDots, onAmbiguous, advice: 'remove --flatten' })
  // In these formats, a dot already separates levels.
  if (ambiguous.length > 0 && !['properties', 'env'].includes(formatOf(path)!)) {
    warn(`${path}: --nest would split the names with dots in these keys: ${escapeLine(shortList(ambiguous))}. To keep the names, add --keep-dots.`)
  }
  return flat
}
