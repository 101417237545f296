import { readFileSync, statSync } from 'node:fs'
import { buffer } from 'node:stream/consumers'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { escapeLine } from '../../../lib/escape-controls.ts'
import { commentsIn } from '../../../formats/config/edit/edit.ts'
import { fitsMemory } from '../../../formats/config/parse/memory.ts'
import { splitMembers } from '../../../model/json/envelope.ts'
import { nullIfRefused, type StreamCall } from '../../api/call.ts'
import type { HistoryChange, HistoryPage } from '../../api/history-pages.ts'
import { parseWithChanges } from '../../api/parse-with-changes.ts'
import { tenantPath } from '../../api/paths.ts'
import { memoryBytes } from '../../files/available-memory.ts'
import { formatOf, toMembers } from '../../files/format.ts'
import type { GitCopies } from './git-copies.ts'
import { keysOfFields } from '../folder/merged-file.ts'
import { isSameJson } from '../tree.ts'

export type Members = Map<string, Buffer>

/** JSON texts by a description of their place, such as `the value of "port"`. */
type Facts = Map<string, Buffer>

interface FileRole {
  tenant: string
  /** Undefined for a file `_tenant`. */
  collection?: string
  isMerged?: boolean
}

/** Limits the work of the node. Older values count as lost. */
const historyPagesMax = 100

/** A file that an export can change or remove. Knows which of its content exists elsewhere. */
export class OldFile {
  readonly path: string
  readonly content: Buffer
  /** Null if the file is invalid. */
  readonly members: Members | null
  readonly #role: FileRole

  constructor (path: string, content: Buffer, members: Members | null, role: FileRole) {
    this.path = path
    this.content = content
    this.members = members
    this.#role = role
  }

  static async read (path: string, role: FileRole): Promise<OldFile> {
    // A pipe would block the command.
    if (!statSync(path).isFile()) throw new ExplainedError(escapeLine(`${path} is not a regular file. Remove or hide it.`))
    const content = readFileSync(path)
    const members = await membersOf(content, path)
    return new OldFile(path, content, await keysOf(members, path, role) === null ? null : members, role)
  }

  /** Returns the values as the cluster would store them, or null if the file is invalid. */
  readKeys (): Promise<Members | null> {
    return keysOf(this.members, this.path, this.#role)
  }

  /** Returns false for an invalid file, unless it has only comments, and for a file whose syntax tree is too large. */
  async isEditable (): Promise<boolean> {
    const [text, format] = [this.content.toString(), formatOf(this.path)!]
    if (this.members === null && /^[ \t]*[^#\s]/m.test(text)) return false
    return fitsMemory(text, format === 'json' ? 'yaml' : format, memoryBytes / 2)
  }

  /** Returns true if Git can bring the file back, or if it has no comments and the history has all of its data. */
  async isRecoverable (send: StreamCall, git: GitCopies, remaining: Members | null = null): Promise<boolean> {
    // Git can change the line ends of a checkout.
    const textOf = (content: Buffer): string => content.toString('latin1').replaceAll('\r\n', '\n')
    const copy = git.copyOf(this.path)
    if (copy !== null && textOf(copy) === textOf(this.content)) return true
    if (this.members === null || await this.#hasComments()) return false
    return (await this.findUnsaved(send, git, remaining)).length === 0
  }

  /**
   * Describes the data of the file that is neither in its remaining members, nor in Git, nor in the history.
   *
   * @param remaining null if the file is removed
   */
  async findUnsaved (send: StreamCall, git: GitCopies, remaining: Members | null): Promise<string[]> {
    const facts = await this.#factsOf(this.members)
    function forget (known: Iterable<[string, Buffer]>): void {
      for (const [name, json] of known) if (facts.has(name) && isSameJson(facts.get(name)!, json)) facts.delete(name)
    }
    forget(await this.#factsOf(remaining))
    const copy = facts.size > 0 ? git.copyOf(this.path) : null
    if (copy !== null) forget(await this.#factsOf(await membersOf(copy, this.path)))
    const { tenant, collection } = this.#role
    const query = new URLSearchParams(collection === undefined ? {} : { collection })
    for (let count = 0; facts.size > 0 && count < historyPagesMax; count++) {
      const answer = await send('GET', `${tenantPath(tenant)}/history?${query}`).catch(nullIfRefused)
      if (answer === null) break
      const page = parseWithChanges<HistoryPage>(await buffer(answer.body))
      const changes = page.changes.filter((change) => change.tenant === tenant)
      if (changes.length > 0) facts.delete(existence)
      forget(changes.flatMap(factsOfChange))
      if (page.next === null) break
      query.set('before', String(page.next))
    }
    return [...facts.keys()]
  }

  async #hasComments (): Promise<boolean> {
    if (!/[#!]|\/[/*]/.test(this.content.toString('latin1').replaceAll('\0', ''))) return false
    return !await this.isEditable() || (await commentsIn(this.content, formatOf(this.path)!))?.length !== 0
  }

  async #factsOf (members: Members | null): Promise<Facts> {
    const facts: Facts = new Map(members === null ? [] : [[existence, yes]])
    for (const [field, json] of await keysOf(members, this.path, this.#role) ?? []) {
      if (this.#role.collection !== undefined) {
        facts.set(keyFact(field), json)
      } else if (field === 'schemas') {
        for (const [name, schemas] of splitMembers(json) ?? []) {
          for (const [pattern, schema] of splitMembers(schemas) ?? []) facts.set(schemaFact(name, pattern), schema)
        }
      } else if (field === 'shared') {
        for (const name of [JSON.parse(json.toString()) as string[]].flat()) facts.set(sharingFact(name), yes)
      } else if (field === 'unmanaged' || field === 'merged') {
        facts.set(`the field "${field}"`, json)
      }
    }
    return facts
  }
}

/** Returns null if the content is invalid. */
export async function membersOf (content: Buffer, path: string): Promise<Members | null> {
  return await toMembers(content, formatOf(path)!, path, { warn: () => {} }).catch(nullIfInvalid)
}

async function keysOf (members: Members | null, path: string, { isMerged }: FileRole): Promise<Members | null> {
  return members !== null && isMerged === true ? await keysOfFields(members, path).catch(nullIfInvalid) : members
}

function nullIfInvalid (error: unknown): null {
  if (error instanceof ExplainedError) return null
  throw error
}

const yes = Buffer.from('true')
const existence = 'the file'
const keyFact = (key: string): string => `the value of ${JSON.stringify(key)}`
const sharingFact = (collection: string): string => `the sharing of ${JSON.stringify(collection)}`
const schemaFact = (collection: string, pattern: string): string => `the schema ${JSON.stringify(pattern)} of ${JSON.stringify(collection)}`

function factsOfChange ({ type, collection, key, before, data }: HistoryChange): Array<[string, Buffer]> {
  if (key !== undefined) {
    return [before, data].filter((json) => json !== undefined).map(({ bytes }) => [keyFact(key), bytes])
  }
  if (type !== 'collection-update' || data === undefined) return []
  const { shared, pattern, schema } = Object.fromEntries(splitMembers(data.bytes)!)
  if (schema !== undefined) return [[schemaFact(collection!, JSON.parse(pattern!.toString()) as string), schema]]
  return shared === undefined ? [] : [[sharingFact(collection!), shared]]
}
