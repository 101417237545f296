import { mkdir, rename, rm, stat, writeFile } from 'node:fs/promises'
import { dirname, join, resolve } from 'node:path'
import { copyAccess, newDraft } from '../../lib/disk/draft.ts'
import { ExplainedError } from '../../lib/explained-error.ts'
import type { Value } from '../api/item.ts'
import { isStandardOutput, saveOrPrint } from './standard-output.ts'
import { extensions, formatOf, type Format } from '../../formats/config/parse/format.ts'
import { renderFile, renderFolder, type FileStyle, type FolderStyle } from '../../formats/config/render/render.ts'

/** Extensions that only files have. Other names with a dot can be folders, such as `conf.d` or `example.com`. */
const otherFormat =
  /\.(ini|cfg|conf|xml|plist|txt|csv|tsv|xlsx|json5|jsonl|ndjson|hcl|hocon|tf|tfvars|props|sh|zip|tar|t?gz)$/i

/**
 * Writes values in the layout that `openFiles` reads. If the path has a known extension, such as .json, creates a
 * single file. Standard output also gets a single file. Otherwise, creates a new folder. After an error, a file or
 * folder is unchanged.
 *
 * @throws ExplainedError; any error of the file system
 */
export async function writeFiles (
  path: string, values: AsyncIterable<Value>, style: FileStyle & FolderStyle
): Promise<void> {
  const format = layoutOf(path, style)
  if (format === null) return writeNewFolder(resolve(path), renderFolder(values, style))
  await saveOrPrint(path, bytesOf(renderFile(values, format, style)), async (written) => {
    for await (const chunk of written) void chunk
  })
}

/**
 * Returns the format of a single file, or null if the path stands for a folder.
 *
 * @throws ExplainedError if the style does not fit the path
 */
export function layoutOf (path: string, style: FileStyle & FolderStyle): Format | null {
  const format = formatOf(path) ?? (isStandardOutput(path) ? style.format : null)
  if (format === null) {
    const fix = `For a file, choose ${extensions}. For a folder, write ${path}/`
    if (otherFormat.test(path)) throw new ExplainedError(`${path} has an unknown format. ${fix}`, 2)
    if (style.nest === true) throw new ExplainedError(`--nest needs a single file, such as web.yaml, but ${path} would be a folder.`, 2)
    if (/[^/\\]\.[a-z]{2,}$/i.test(path)) style.warn(`${path} becomes a folder. ${fix}`)
    return null
  }
  if (style.text === true) throw new ExplainedError(`--text needs a folder, but ${path} would be a single file.`, 2)
  if (style.nest === true && (format === 'env' || format === 'properties')) {
    throw new ExplainedError(`${path} cannot contain nested objects. Remove --nest, or choose a .json, .yaml or .toml file.`, 2)
  }
  return format
}

async function * bytesOf (parts: AsyncIterable<string>): AsyncGenerator<Buffer> {
  for await (const part of parts) yield Buffer.from(part)
}

export interface FolderFile {
  path: string
  content: string | Buffer
}

/** Creates a folder with all files, or nothing. The folder must be missing or empty. */
export async function writeNewFolder (
  folder: string, files: AsyncIterable<FolderFile> | FolderFile[]
): Promise<void> {
  const draft = await newDraft(folder)
  await mkdir(draft, { mode: 0o700 })
  try {
    const existing = await stat(folder).catch(() => null)
    // The files inherit the group of a folder with the setgid bit.
    if (existing?.isDirectory() === true) await copyAccess({ ...existing, mode: existing.mode & 0o2000 | 0o700 }, draft)
    for await (const { path, content } of files) {
      const file = join(draft, path)
      await mkdir(dirname(file), { recursive: true }).then(() => writeFile(file, content, { flag: 'wx' })).catch((error: NodeJS.ErrnoException) => {
        if (!['EEXIST', 'ENOTDIR', 'ENAMETOOLONG'].includes(error.code ?? '')) throw error
        throw new ExplainedError(`${JSON.stringify(path)} cannot be a file name on this disk (${error.code}). Export to a single file.`)
      })
    }
    if (existing?.isDirectory() === true) await copyAccess(existing, draft)
    await rename(draft, folder)
  } catch (error) {
    const { code = '' } = error as NodeJS.ErrnoException
    if (!['ENOTEMPTY', 'EEXIST', 'ENOTDIR'].includes(code)) throw error
    throw new ExplainedError(`${folder} already exists. Remove it, or choose another path.`)
  } finally {
    await rm(draft, { recursive: true, force: true })
  }
}
