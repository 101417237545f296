import { mkdir, rename, rm, rmdir, stat, writeFile } from 'node:fs/promises'
import { dirname, extname, join, relative, resolve } from 'node:path'
import { countText, shortList } from '../../../lib/amounts.ts'
import { nullIfMissing } from '../../../lib/disk/directory.ts'
import { copyAccess, newDraft } from '../../../lib/disk/draft.ts'
import { escapeLine } from '../../../lib/escape-controls.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { commentsIn, editFile } from '../../../formats/config/edit/edit.ts'
import { encodingOf } from '../../../formats/config/parse/decode-text.ts'
import { renderFile } from '../../../formats/config/render/render.ts'
import { stringOr } from '../../../model/json/json-text.ts'
import { parentOf } from '../../../model/names.ts'
import type { StreamCall } from '../../api/call.ts'
import { formatOf } from '../../files/format.ts'
import { writeNewFolder, type FolderFile } from '../../files/write-files.ts'
import { GitCopies } from './git-copies.ts'
import { membersOf, type Members, type OldFile } from './old-file.ts'
import { readOldFolder, type OldTenant } from './old-folder.ts'
import { intendedTenant, mergedAbove } from '../folder/tenant-file.ts'
import { isSameJson, type Tree } from '../tree.ts'
import { Unmanaged } from '../folder/unmanaged.ts'
import { springCollection } from '../spring/spring-repository.ts'
import { wantedFiles, type WantedFile } from './wanted-files.ts'

export interface WrittenFolder {
  /** The part of the tree that the folder manages. */
  saved: Tree
  /** The paths of the removed files. */
  removed: string[]
  warnings: string[]
}

/**
 * Makes a folder equal to a tree, and changes only what differs. Files that `readFolder` ignores stay, and so do files
 * that neither Git nor the history can bring back.
 *
 * @param format the format of new files
 * @throws ExplainedError before the first write; any error of the file system
 */
export async function writeFolder (
  send: StreamCall, folder: string, tree: Tree, format: 'json' | 'yaml'
): Promise<WrittenFolder> {
  const [top] = [...tree.keys()] as [string]
  const isNew = await stat(folder).catch(nullIfMissing) === null
  const above = await mergedAbove(folder)
  const existing = isNew ? new Map<string, OldTenant>() : await readOldFolder(folder, top, above)
  const unmanaged = new Unmanaged()
  for (const tenant of new Set([...tree.keys(), ...existing.keys()])) {
    unmanaged.add(tenant, { ...existing.get(tenant)?.settings, ring: tree.rings.has(tenant) })
  }
  const saved = unmanaged.omitFrom(tree)
  const losesApplication = existing.get(top)?.files.has('application') === true && !saved.get(top)!.has('application')
  if (losesApplication && [...saved.values()].some((collections) => collections.has(springCollection))) {
    throw new ExplainedError(`${folder} looks like a repository of Spring Cloud Config, which an export cannot update. Choose another folder.`)
  }
  const update = new Update(send, folder, format)
  await update.removeStale(existing, saved, unmanaged)
  const namesTop = await intendedTenant(folder) !== top
  // A new top-level tenant has no parent whose settings could apply.
  const layout = { namesTop, above: namesTop && !top.includes('/') ? [] : above }
  for await (const file of wantedFiles(folder, saved, existing, layout)) await update.add(file)
  if (update.uneditable.length > 0) {
    throw new ExplainedError('nothing was written, because a new file would lose the comments or the spelling of an existing one:\n' +
      `${update.uneditable.map(escapeLine).join('\n')}\nEdit these files by hand, or remove them to get new ones. Then export again.`)
  }
  if (update.faults.length > 0) {
    const advice = update.git.failure ?? 'Commit these files, or move them out of the folder. Then export again.'
    throw new ExplainedError('nothing was written, because the export would destroy work that Git does not have:\n' +
      `${update.faults.map(escapeLine).join('\n')}\n${advice}`)
  }
  const files = update.writes.map(({ path, content }) => ({ path: relative(folder, path), content }))
  await (isNew ? writeNewFolder(resolve(folder), files) : update.write())
  const replaced = update.writes.flatMap(({ path, old }) => old === undefined || old.path === path ? [] : old.path)
  return { saved, removed: [...update.stale, ...replaced], warnings: update.warnings.map(escapeLine) }
}

/** Collects the changes of a folder. */
class Update {
  readonly writes: Array<FolderFile & { old: OldFile | undefined }> = []
  readonly stale: string[] = []
  readonly warnings: string[] = []
  readonly faults: string[] = []
  readonly uneditable: string[] = []
  readonly git = new GitCopies()
  readonly #send: StreamCall
  readonly #folder: string
  readonly #format: string
  #isTracked: boolean | undefined

  constructor (send: StreamCall, folder: string, format: string) {
    this.#send = send
    this.#folder = folder
    this.#format = format
  }

  /** Plans to remove the files that the tree lacks, and takes them out of `existing`. */
  async removeStale (existing: Map<string, OldTenant>, tree: Tree, unmanaged: Unmanaged): Promise<void> {
    const occupied = new Set(tree.keys())
    for (const [tenant, { files, settingsFile }] of [...existing].reverse()) {
      for (const [name, file] of files) {
        const isStale = tree.get(tenant)?.has(name) !== true && !unmanaged.covers(tenant, name)
        if (isStale && await this.#remove(file)) files.delete(name)
      }
      const stays = occupied.has(tenant) || files.size > 0 || unmanaged.covers(tenant) ||
        (settingsFile !== undefined && !await this.#remove(settingsFile))
      if (stays) occupied.add(parentOf(tenant))
      else existing.delete(tenant)
    }
  }

  async #remove (file: OldFile): Promise<boolean> {
    const isRecoverable = await file.isRecoverable(this.#send, this.git)
    if (isRecoverable) {
      this.stale.push(file.path)
    } else {
      this.warnings.push(`${file.path} is not in the cluster. It stays, because neither Git nor the history has all of its content. ` +
        'Remove it, or the next `apply` writes it.')
    }
    return isRecoverable
  }

  async add ({ stem, members, old, reshaped = [] }: WantedFile): Promise<void> {
    if (reshaped.length > 0) {
      this.warnings.push(`${old?.path ?? stem} has one key for each nested field, so the next \`apply --delete\` replaces these keys: ${shortList(reshaped)}`)
    }
    if (old === undefined) {
      this.writes.push({ ...await render(stem, members, [`.${this.#format}`]), old })
    } else if (!isSameMembers(old.members, members)) {
      const content = await old.isEditable() ? await editFile(old.content, formatOf(old.path)!, members) : null
      const isRight = content !== null && isSameMembers(await membersOf(content, old.path), members)
      await (isRight ? this.#edit(old, content, members) : this.#replace(old, members))
    }
  }

  async #edit (old: OldFile, content: Buffer, members: Members): Promise<void> {
    const { path } = old
    this.writes.push({ path, content, old })
    const [before, after] = await Promise.all([old.content, content].map((bytes) => commentsIn(bytes, formatOf(path)!)))
    const lost = before!.length - after!.length
    if (lost > 0) this.warnings.push(`${path} has lost ${countText(lost, 'comment')} of removed or replaced values.`)
    // Without Git, an edit looks like an earlier export whose values have left the history.
    if (!this.#isInGit(path)) return
    const [first, ...others] = await old.findUnsaved(this.#send, this.git, members)
    if (first !== undefined) this.faults.push(`${path}: ${first}${others.length > 0 ? `, and ${others.length} more` : ''}`)
  }

  async #replace (old: OldFile, members: Members): Promise<void> {
    const extension = extname(old.path)
    const file = await render(old.path.slice(0, -extension.length), members, [extension, `.${this.#format}`])
    const fact = `${old.path} cannot be edited, because ${await obstacleOf(old, members, file.path)}`
    if (!await hasOnlyValues(old)) {
      this.uneditable.push(`${fact}.`)
      return
    }
    this.writes.push({ ...file, old })
    if (await this.#isEarlierExport(old) || await old.isRecoverable(this.#send, this.git, members)) {
      this.warnings.push(`${fact}. The export replaces it with a new ${file.path}.`)
    } else {
      this.faults.push(`${fact}.`)
    }
  }

  /** A script that repeats an export outside of Git must not depend on the length of the history. */
  async #isEarlierExport ({ path, members, content }: OldFile): Promise<boolean> {
    if (members === null || this.#isInGit(path)) return false
    return await exactTextOf(path, members) === content.toString()
  }

  /** A subfolder can be a repository of its own. */
  #isInGit (path: string): boolean {
    return (this.#isTracked ??= this.git.isTracked(this.#folder)) || this.git.isTracked(dirname(path))
  }

  async write (): Promise<void> {
    // Removals come first, because a new name can differ from an old one only in case.
    for (const path of this.stale) {
      await rm(path)
      for (let parent = dirname(relative(this.#folder, path)); parent !== '.'; parent = dirname(parent)) {
        await rmdir(join(this.#folder, parent)).catch(() => {})
      }
    }
    for (const { path, content, old } of this.writes) {
      await mkdir(dirname(path), { recursive: true })
      // `apply` ignores a hidden file. The name of the target can be too long for a suffix.
      const draft = await newDraft(join(dirname(path), '.export'))
      try {
        await writeFile(draft, content, { mode: 0o600, flag: 'wx', flush: old !== undefined })
        if (old !== undefined) await copyAccess(await stat(old.path), draft)
        await rename(draft, path)
      } finally {
        await rm(draft, { force: true })
      }
      if (old !== undefined && old.path !== path) await rm(old.path)
    }
  }
}

/** @param path the path that a new file would get */
async function obstacleOf (old: OldFile, members: Members, path: string): Promise<string> {
  if (old.members === null) return 'it is not a valid file of a collection'
  const changed = [...members].filter(([name, json]) => old.members!.get(name)?.equals(json) !== true)
  for (const member of path === old.path ? [] : changed) {
    if (await exactTextOf(old.path, new Map([member])) !== null) continue
    return `its format cannot contain the value of ${JSON.stringify(member[0])}`
  }
  return `its layout or its size does not allow the change${changed.length > 0 ? ` of ${shortList(changed.map(([name]) => name))}` : ''}`
}

/** Returns true if a file has no comments, and no text that its readers could tell from that of a new file. */
async function hasOnlyValues ({ path, members, content }: OldFile): Promise<boolean> {
  if (members === null) return false
  const text = new TextDecoder(encodingOf(content)).decode(content)
  if (formatOf(path) === 'json') {
    for (const [token] of text.matchAll(stringOr(/\//))) if (token === '/') return false
    return true
  }
  // Some formats are read in the order of their names.
  const linesOf = (text: string): string => text.split(/\r?\n/).filter((line) => line !== '').sort().join('\n')
  const rendered = await exactTextOf(path, members)
  return rendered !== null && linesOf(rendered) === linesOf(text)
}

/** Uses the first extension whose format gives back the same data. JSON always does. */
async function render (stem: string, members: Members, extensions: string[]): Promise<FolderFile> {
  for (const extension of extensions) {
    const content = await exactTextOf(stem + extension, members)
    if (content !== null) return { path: stem + extension, content }
  }
  return { path: `${stem}.json`, content: await textOf(`${stem}.json`, members) }
}

/** Returns null if the format cannot contain the data, such as a null in TOML or a duplicate field in YAML. */
async function exactTextOf (path: string, members: Members): Promise<string | null> {
  // The library for YAML throws plain errors, such as for too many nested levels.
  const content = await textOf(path, members).catch(() => null)
  return content !== null && isSameMembers(await membersOf(Buffer.from(content), path), members) ? content : null
}

async function textOf (path: string, members: Members): Promise<string> {
  const values = [...members].map(([key, data]) => ({ key, data }))
  let text = ''
  for await (const part of renderFile(values, formatOf(path)!, { warn: () => {} })) text += part
  return text
}

function isSameMembers (a: Members | null, b: Members): boolean {
  return a?.size === b.size && [...a].every(([name, json]) => b.has(name) && isSameJson(json, b.get(name)!))
}
