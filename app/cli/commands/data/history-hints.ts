import { countText } from '../../../../lib/amounts.ts'
import { escapeLine } from '../../../../lib/escape-controls.ts'
import { patternCovers } from '../../../../model/tenant-pattern.ts'
import type { Caller } from '../../../../presentation/responses.ts'
import type { HistoryChange } from '../../api/history-pages.ts'
import type { PlaceName } from '../../api/place.ts'
import { shellWord } from '../../../../lib/shell-word.ts'
import { createsPlace } from '../../writes/listed-changes.ts'

export interface HintOptions {
  caller: Caller
  place: PlaceName
  /** See `repeatedFlags`. */
  flags: string[] | null
  /** True if the node can undo the part of a write. */
  undoesParts: boolean
}

/** Finds a command that takes back each write of a history. It must get all writes, newest first. */
export class HistoryHints {
  readonly #options: HintOptions
  /** The places that later writes have changed, with all places above them. */
  readonly #changed = new Set<string>()
  /** The tenants and collections that later writes have deleted or renamed. */
  readonly #gone = new Set<string>()

  constructor (options: HintOptions) {
    this.#options = options
  }

  /** Returns a line, or nothing if no command is known to work for the caller. */
  next (changes: HistoryChange[]): string {
    const hint = this.#undo(changes) ?? this.#undoPart(changes) ?? this.#revert(changes) ?? ''
    for (const change of changes) {
      const places = placesOf(change)
      for (const place of places) this.#changed.add(place)
      if (change.type.endsWith('-delete')) this.#gone.add(places.at(-1)!)
      if (change.type === 'tenant-rename') this.#gone.add(JSON.parse(change.data!.bytes.toString()).previous as string)
    }
    return hint
  }

  #undo (changes: HistoryChange[]): string | undefined {
    const { revision, previous, writeEnd = revision } = changes.at(-1)!
    const undone = changes.filter(isConfiguration)
    if (!this.#canUndo(undone)) return undefined
    const unlisted = writeEnd - previous - changes.length
    // The other changes can be in any tenant.
    const tenants = unlisted > 0 ? ['*'] : undone.map(scopeOf)
    const subject = unlisted > 0 ? `this, and ${countText(unlisted, 'more change')} of the same write` : 'this'
    return this.#line(`undo ${subject}`, tenants, ['undo', String(revision)])
  }

  #undoPart (changes: HistoryChange[]): string | undefined {
    const { place: { tenant, collection }, undoesParts } = this.#options
    const own = changes.filter((change) => change.from === undefined && isConfiguration(change))
    if (!undoesParts || collection !== undefined || !this.#canUndo(own)) return undefined
    return this.#line(`undo the part in ${tenant}`, own.map(scopeOf), ['undo', String(own.at(-1)!.revision), '--tenant', tenant])
  }

  #canUndo (changes: HistoryChange[]): boolean {
    return changes.length > 0 && !changes.some((change) => (
      createsPlace(change, this.#options.place) || this.#changed.has(placesOf(change).at(-1)!) || this.#isGone(change)))
  }

  /** An undo would fail or reach further, but one key can still return to its earlier value. */
  #revert ([change, ...others]: HistoryChange[]): string | undefined {
    const { tenant, collection, key, from, previous } = change!
    if (others.length > 0 || key === undefined || from !== undefined || !isConfiguration(change!)) return undefined
    if (this.#isGone(change!) || !`${tenant}/`.startsWith(`${this.#options.place.tenant}/`)) return undefined
    const names = [`${tenant}/${collection!.replaceAll('/', '%2F')}`, key]
    return this.#line('return to the value before this', [tenant], ['revert', '--at', String(previous)], names)
  }

  #isGone (change: HistoryChange): boolean {
    return placesOf(change).some((place) => this.#gone.has(place))
  }

  #line (purpose: string, tenants: string[], words: string[], names: string[] = []): string | undefined {
    const { caller: { read, write, propose = [] }, flags } = this.#options
    const covers = (patterns: readonly string[]): boolean => (
      tenants.every((tenant) => patterns.some((pattern) => patternCovers(pattern, tenant))))
    if (flags === null || !covers(read) || !covers([...write, ...propose])) return undefined
    const options = [...covers(write) ? [] : ['--propose'], ...flags]
    const command = commandLine(words, options, names)
    return command && `To ${covers(write) ? '' : 'propose to '}${purpose}, run: ${command}\n`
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
  if ((options.token ?? options.user) !== undefined || String(options.url).includes('@')) return null
  const flags = { url: '--url', profile: '--profile', tokenFile: '--token-file', ca: '--ca', cert: '--cert', key: '--key' }
  return Object.entries(flags).flatMap(([name, flag]) => (
    options[name] === undefined ? [] : [flag, String(options[name])]))
}

/** Events, leased keys and the end of a TTL cannot be taken back. */
function isConfiguration ({ type, key, lease, expired }: HistoryChange): boolean {
  return lease === undefined && expired !== true && (type !== 'put' || key !== undefined)
}

/** Returns the tenant on which a change needs a role. */
function scopeOf ({ type, tenant, from = tenant }: HistoryChange): string {
  return type.startsWith('tenant-') ? tenant.split('/').slice(0, -1).join('/') || '*' : from
}

/** Returns texts for the place of a change and for all places above it, from the top. */
function placesOf ({ type, tenant, collection, key }: HistoryChange): string[] {
  const tenants = tenant.split('/').map((_, at, segments) => segments.slice(0, at + 1).join('/'))
  if (collection === undefined) return tenants
  const inside = key ?? (type === 'collection-update' ? '' : undefined)
  const inner = [[tenant, collection], ...inside === undefined ? [] : [[tenant, collection, inside]]]
  return [...tenants, ...inner.map((names) => names.join('\0'))]
}
