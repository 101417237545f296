import { stdout } from 'node:process'
import type { Command } from 'commander'
import { RawJson } from '../../../model/json/raw-json.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { describeDifference, type Difference } from '../../terminal/difference.ts'
import { shownInPlan } from '../../terminal/hide-secrets.ts'
import { inheriting, isTopLevel, ownOption } from '../../api/inheritance.ts'
import {
  findCurrentSubtree, findPastSubtree, findRenamed, identify, meaningsOf, readSubtree, throwMissing,
  type Moment, type Subtree, type SubtreeName,
} from '../../api/subtree.ts'
import { PendingChanges } from '../../api/pending-changes.ts'
import { toJsonText } from '../../api/raw-json.ts'
import { jsonPatch } from '../../terminal/value-differences.ts'
import { placeArgument } from '../../options/arguments.ts'
import { callOf, openStreamCall, RejectedError, type Call, type StreamCall } from '../../api/call.ts'
import { addNodeOptions } from '../../options/node-options.ts'
import { momentOption } from '../../options/moment.ts'

interface Options {
  url: string
  from?: Moment
  to?: Moment
  own?: true
  json?: true
}

type KeyDifference = Difference & { key: string | undefined }

export default function diff (command: Command): void {
  addNodeOptions(command)
    .description('Compares two tenants or collections, or two revisions of the same one, including inherited values. The exit code is 1 if they differ.')
    .addArgument(placeArgument('first'))
    .addArgument(placeArgument('second').argOptional())
    .addOption(momentOption('--from <time>', 'Revision or time of the first argument'))
    .addOption(momentOption('--to <time>', 'Revision or time of the second argument'))
    .addOption(ownOption())
    .option('--json', 'Print JSON, with the whole values and a JSON Patch (RFC 6902) for each changed key')
    .action(run)
    .addHelpText('after', `
Output: + only in the second, - only in the first, ~ different values

Examples:
  changewell diff acme/staging acme/production
  changewell diff acme/staging/config acme/production/config
  changewell diff acme/web --from yesterday
  changewell diff acme/web --from 1042 --to 1050`)
}

async function run (
  first: string, second: string | undefined, { url, from: old, to: current, own, json }: Options,
  command: Command
): Promise<void> {
  if (second === undefined && old === undefined) command.error('missing second tenant or collection. Add it, or use --from to compare with an earlier revision.')
  const plain = await openStreamCall(url)
  const [call, send] = [callOf(plain), inheriting(plain, own)]
  const pending = old === undefined || current === undefined ? await PendingChanges.list(url, false) : null
  const from = await findSide(call, send, first, old)
  let to = await findSide(call, send, second ?? first, current)
  if (second === undefined && from.subtree !== null && to.subtree === null) {
    to = await follow(call, send, from.subtree, current)
  }
  // Two states of one subtree can be compared if it exists in one of them.
  if (from.meaning === null && (second !== undefined || to.meaning === null)) throwMissing(first)
  if (to.meaning === null && second !== undefined) throwMissing(second)
  if (from.meaning && to.meaning && (from.meaning.collection === undefined) !== (to.meaning.collection === undefined)) {
    throw new ExplainedError(`${first} and ${second ?? first} cannot be compared: one is a tenant, and the other is a collection.`, 2)
  }
  const read = ({ subtree }: Side, moment: Moment | undefined): Promise<Map<string, Entry>> => (
    readEntries(subtree?.collection !== undefined && isTopLevel(subtree.tenant) ? plain : send, subtree, moment))
  const differences = await compareChanged(send, [from.subtree, old], [to.subtree, current]) ??
    compare(await read(from, old), await read(to, current))
  differences.sort((a, b) => a.name < b.name ? -1 : 1)
  if (json) stdout.write(`{"differences":[${differences.map(withPatch).map(toJsonText).join()}]}\n`)
  else for (const each of differences) stdout.write(describeDifference(shownInPlan(each), { isExact: true }))
  const present = [old === undefined && from.subtree, current === undefined && to.subtree]
    .flatMap((subtree) => subtree || [])
  await pending?.warn(present.map((subtree) => (
    { ...subtree, hasChildren: subtree.collection === undefined, inherits: !own })))
  if (differences.length > 0) process.exitCode = 1
}

interface Side {
  /** The tenant or collection that the name refers to, now or in the selected state. */
  meaning: SubtreeName | null
  /** Null if the subtree does not exist in the selected state. */
  subtree: Subtree | null
}

async function findSide (call: Call, send: StreamCall, name: string, moment: Moment | undefined): Promise<Side> {
  const now = await findCurrentSubtree(call, name, { collections: callOf(send) })
  if (moment === undefined) return { meaning: now, subtree: now }
  const subtree = await findPastSubtree(send, now === null ? meaningsOf(name) : [now], moment)
  return { meaning: now ?? subtree, subtree }
}

/** Finds a subtree in another state after its tenant was renamed. */
async function follow (call: Call, send: StreamCall, subtree: Subtree, moment: Moment | undefined): Promise<Side> {
  const renamed = await findRenamed(call, subtree)
  if (renamed === null) return { meaning: null, subtree: null }
  const found = { ...subtree, tenant: renamed }
  return { meaning: found, subtree: moment === undefined ? found : await findPastSubtree(send, [found], moment) }
}

type State = [subtree: Subtree | null, moment: Moment | undefined]

/** Compares two states of one subtree, and reads only the keys that were written between them. Null if this fails. */
async function compareChanged (
  send: StreamCall, [from, old]: State, [to, current]: State
): Promise<KeyDifference[] | null> {
  if (from === null || from.tenantId !== to?.tenantId || from.collection !== to.collection) return null
  if (old === undefined && current === undefined) return null
  // A name can refer to another tenant in the next request.
  const subtree = { ...from, tenant: from.tenantId }
  try {
    const revisionAt = async (moment?: Moment): Promise<string> => (
      String((await identify(send, subtree.tenant, moment)).revision))
    const [first, second] = [await revisionAt(old), await revisionAt(current)]
    const before = await readEntries(send, subtree, { revision: first, comparedTo: second })
    const after = await readEntries(send, subtree, { revision: second, comparedTo: first })
    // Different nodes can send the snapshots, and each one decides which collections it sends completely.
    const reduced = (entries: Map<string, Entry>): string => (
      [...entries].filter(([, { isChangedOnly }]) => isChangedOnly).map(([id]) => id).join())
    return reduced(before) === reduced(after) ? compare(before, after) : null
  } catch (error) {
    // For example, the node runs an earlier release, or the tenant is deleted and the caller cannot read it by id.
    if (error instanceof RejectedError && error.problem.status! < 500) return null
    throw error
  }
}

function withPatch ({ key, ...difference }: KeyDifference): object {
  const { type, before, after } = difference
  return type === 'changed' ? { ...difference, patch: jsonPatch(before!.bytes, after!.bytes) } : difference
}

function compare (old: Map<string, Entry>, current: Map<string, Entry>): KeyDifference[] {
  const differences: KeyDifference[] = []
  for (const [id, { name, key, data }] of current) {
    const before = old.get(id)?.data
    if (before === undefined) differences.push({ name, key, type: 'added', ...(data === null ? {} : { before: null, after: data }) })
    else if (before !== null && !before.bytes.equals(data!.bytes)) differences.push({ name, key, type: 'changed', before, after: data })
  }
  for (const [id, { name, key, data }] of old) {
    if (!current.has(id)) differences.push({ name, key, type: 'removed', ...(data === null ? {} : { before: data, after: null }) })
  }
  // The subtree itself has the empty name.
  return differences.filter(({ name }) => name !== '')
}

interface Entry {
  /** The names of tenants and collections end with a slash. */
  name: string
  key: string | undefined
  /** Null for a tenant or a collection. */
  data: RawJson | null
  isChangedOnly: boolean
}

/**
 * Returns the values, collections and child tenants of a subtree, by id. Names are not unique, because a key can
 * contain slashes.
 */
async function readEntries (
  send: StreamCall, subtree: Subtree | null, query?: Record<string, string>
): Promise<Map<string, Entry>> {
  const entries = new Map<string, Entry>()
  if (subtree === null) return entries
  // An earlier state can contain an earlier name of the tenant.
  let top: string | undefined
  for await (const { tenant, collection, value, isChangedOnly = false } of readSubtree(send, subtree, query)) {
    top ??= tenant
    const child = tenant.slice(top.length + 1)
    const parents = subtree.collection === undefined ? [child, collection] : []
    const parts = [...parents, value?.key ?? ''].filter((part) => part !== undefined)
    const name = parts.filter((part, index) => part !== '' || index === parts.length - 1).join('/')
    const data = value === undefined ? null : new RawJson(value.data)
    entries.set(JSON.stringify(parts), { name, key: value?.key, data, isChangedOnly })
  }
  return entries
}
