import { countText } from '../../../lib/amounts.ts'
import { escapeLine } from '../../../lib/escape-controls.ts'
import { patternCovers } from '../../../model/tenant-pattern.ts'
import type { Caller } from '../../../presentation/responses.ts'
import type { HistoryChange } from '../../api/history-pages.ts'
import type { SubtreeName } from '../../api/subtree.ts'
import { shellWord } from '../../../lib/shell-word.ts'
import { tenantPath } from '../../api/paths.ts'
import { createsSubtree } from '../../writes/listed-changes.ts'
import type { DryRun, HistoryGuards } from './history-guards.ts'

export interface HintOptions {
  caller: Caller
  subtree: SubtreeName
  /** See `repeatedFlags`. */
  flags: string[] | null
  /** True if the node can undo the part of a write. */
  undoesParts: boolean
  guards: HistoryGuards
}

/** A command that takes back a write. */
interface Way extends DryRun {
  purpose: string
  /** The tenants on which it needs a role. */
  tenants: string[]
  words: string[]
  names?: string[]
}

/** The longest series of undos in one hint. */
const undosMax = 5

/** Finds a command that takes back each write of a history. It must get all writes, newest first. */
export class HistoryHints {
  readonly #options: HintOptions
  /** The paths that later writes have changed, with all paths above them. */
  readonly #changed = new Set<string>()
  /** The tenants and collections that later writes have deleted or renamed. */
  readonly #gone = new Set<string>()
  /** By key: the undos that take back all its later writes, and nothing else. */
  readonly #undos = new Map<string, string[]>()

  constructor (options: HintOptions) {
    this.#options = options
  }

  /** Returns a line, or nothing if no command is known to work. */
  async next (changes: HistoryChange[]): Promise<string> {
    const undos = this.#undosFor(changes)
    let hint = undos && `To return to the value before this, run: ${undos.join(' && ')}\n`
    for (const way of [this.#undo(changes), this.#undoPart(changes), this.#revert(changes)]) {
      hint ??= way && await this.#line(way)
    }
    hint ??= this.#lineForOthers(changes)
    const own = this.#undoCommand(changes)
    const series = undos ?? (own !== undefined && hint === `To undo this, run: ${own}\n` ? [own] : undefined)
    for (const change of changes) {
      const paths = pathsOf(change)
      this.#undos.delete(paths.at(-1)!)
      if (series !== undefined) this.#undos.set(paths.at(-1)!, series)
      for (const path of paths) this.#changed.add(path)
      if (change.type.endsWith('-delete')) this.#gone.add(paths.at(-1)!)
      if (change.type === 'tenant-rename') this.#gone.add(JSON.parse(change.data!.bytes.toString()).previous as string)
    }
    return hint ?? ''
  }

  /** A revert needs a rollout or an emergency in a protected or frozen subtree, but a series of undos passes. */
  #undosFor (changes: HistoryChange[]): string[] | undefined {
    const change = changes[0]!
    const [later, own] = [this.#undos.get(pathsOf(change).at(-1)!), this.#undoCommand(changes)]
    // These two undos can lead to a value that was never in effect.
    if (change.before === undefined || change.undoneProposal !== undefined) return undefined
    if (later === undefined || own === undefined || later.length === undosMax || this.#isGone(change)) return undefined
    return this.#options.guards.concern([change.tenant]) ? [...later, own] : undefined
  }

  /** Returns undefined unless the whole write is one change of an own key. */
  #undoCommand (changes: HistoryChange[]): string | undefined {
    const { key, from, previous, revision, writeEnd = revision } = changes[0]!
    const isOwnKey = key !== undefined && from === undefined && isConfiguration(changes[0]!)
    const isSingle = isOwnKey && writeEnd === previous + 1
    return isSingle ? commandLine(['undo', String(revision)], this.#options.flags ?? [], []) : undefined
  }

  #undo (changes: HistoryChange[]): Way | undefined {
    const { revision, previous, writeEnd = revision } = changes.at(-1)!
    const undone = changes.filter(isConfiguration)
    if (!this.#canUndo(undone)) return undefined
    const unlisted = writeEnd - previous - changes.length
    // The other changes can be in any tenant.
    const tenants = unlisted > 0 ? ['*'] : undone.map(scopeOf)
    const subject = unlisted > 0 ? `this, and ${countText(unlisted, 'more change')} of the same write` : 'this'
    return { purpose: `undo ${subject}`, tenants, words: ['undo', String(revision)], path: `/changes/${revision}/undo`, body: {} }
  }

  /** Says who can undo an inherited change that the caller cannot undo. */
  #lineForOthers (changes: HistoryChange[]): string | undefined {
    const { read, write } = this.#options.caller
    const sources = new Set(changes.flatMap(({ key, from }) => key === undefined ? [] : from ?? []))
    const way = this.#undo(changes)
    if (way === undefined || sources.size === 0) return undefined
    if (coversAll(read, way.tenants) && coversAll(write, way.tenants)) return undefined
    // The flags of the caller would name its credentials.
    const command = commandLine(way.words, [], [])
    return `A person with write access to ${escapeLine([...sources].join(' and '))} can ${way.purpose}: ${command}\n`
  }

  #undoPart (changes: HistoryChange[]): Way | undefined {
    const { subtree: { tenant, collection }, undoesParts } = this.#options
    const own = changes.filter((change) => change.from === undefined && isConfiguration(change))
    if (!undoesParts || collection !== undefined || !this.#canUndo(own)) return undefined
    const { revision } = own.at(-1)!
    return {
      purpose: `undo the part in ${tenant}`,
      tenants: own.map(scopeOf),
      words: ['undo', String(revision), '--tenant', tenant],
      path: `/changes/${revision}/undo`,
      body: { tenant },
    }
  }

  #canUndo (changes: HistoryChange[]): boolean {
    return changes.length > 0 && !changes.some((change) => (
      createsSubtree(change, this.#options.subtree) ||
      this.#changed.has(pathsOf(change).at(-1)!) || this.#isGone(change)))
  }

  /** An undo would fail or reach further, but one key can still return to its earlier value. */
  #revert ([change, ...others]: HistoryChange[]): Way | undefined {
    const { tenant, collection, key, from, previous } = change!
    if (others.length > 0 || key === undefined || from !== undefined || !isConfiguration(change!)) return undefined
    if (this.#isGone(change!) || !`${tenant}/`.startsWith(`${this.#options.subtree.tenant}/`)) return undefined
    return {
      purpose: 'return to the value before this',
      tenants: [tenant],
      words: ['revert', '--at', String(previous)],
      names: [`${tenant}/${collection!.replaceAll('/', '%2F')}`, key],
      path: `${tenantPath(tenant)}/revert`,
      body: { revision: previous, collection, key },
    }
  }

  #isGone (change: HistoryChange): boolean {
    return pathsOf(change).some((path) => this.#gone.has(path))
  }

  async #line ({ purpose, tenants, words, names = [], path, body }: Way): Promise<string | undefined> {
    const { caller: { read, write, propose = [] }, flags, guards } = this.#options
    const covers = (patterns: readonly string[]): boolean => coversAll(patterns, tenants)
    if (flags === null || !covers(read) || !covers([...write, ...propose])) return undefined
    const mayWrite = covers(write)
    const passage = await guards.passageOf(tenants, { path, body: { ...body, ...!mayWrite && { propose: true } } })
    if (passage === null || (passage !== 'direct' && !mayWrite)) return undefined
    const options = [...mayWrite ? [] : ['--propose'], ...passage === 'emergency' ? ['--emergency', 'REASON'] : [], ...flags]
    const command = commandLine(words, options, names)
    const manner = { direct: '', rollout: ' with a rollout', emergency: ' despite the freeze' }[passage]
    return command && `To ${mayWrite ? '' : 'propose to '}${purpose}${manner}, run: ${command}\n`
  }
}

/** Returns undefined if a terminal would not show the names as they are. */
export function commandLine ([name, ...rest]: string[], options: string[], names: string[]): string | undefined {
  const words = names.some((each) => each.startsWith('-'))
    ? [name!, ...rest, ...options, '--', ...names]
    : [name!, ...names, ...rest, ...options]
  return words.every((word) => escapeLine(word) === word) ? `changewell ${words.map(shellWord).join(' ')}` : undefined
}

/**
 * Returns the options that send another command to the same cluster, as the same caller. Returns null if they contain a
 * secret, which must not be printed.
 */
export function repeatedFlags (options: Record<string, unknown>): string[] | null {
  if ((options.token ?? options.tokenCommand ?? options.user) !== undefined || String(options.url).includes('@')) return null
  const flags = { url: '--url', profile: '--profile', tokenFile: '--token-file', ca: '--ca', cert: '--cert', key: '--key' }
  return Object.entries(flags).flatMap(([name, flag]) => (
    options[name] === undefined ? [] : [flag, String(options[name])]))
}

function coversAll (patterns: readonly string[], tenants: string[]): boolean {
  return tenants.every((tenant) => patterns.some((pattern) => patternCovers(pattern, tenant)))
}

/** Events, leased keys and the end of a TTL cannot be taken back. */
function isConfiguration ({ type, key, lease, expired }: HistoryChange): boolean {
  return lease === undefined && expired !== true && (type !== 'put' || key !== undefined)
}

/** Returns the tenant on which a change needs a role. */
function scopeOf ({ type, tenant, from = tenant }: HistoryChange): string {
  return type.startsWith('tenant-') ? tenant.split('/').slice(0, -1).join('/') || '*' : from
}

/** Returns texts for the path of a change and for all paths above it, from the top. */
function pathsOf ({ type, tenant, collection, key }: HistoryChange): string[] {
  const tenants = tenant.split('/').map((_, at, segments) => segments.slice(0, at + 1).join('/'))
  if (collection === undefined) return tenants
  const inside = key ?? (type === 'collection-update' ? '' : undefined)
  const inner = [[tenant, collection], ...inside === undefined ? [] : [[tenant, collection, inside]]]
  return [...tenants, ...inner.map((names) => names.join('\0'))]
}
