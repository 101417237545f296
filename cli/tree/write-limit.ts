import { bytesText, countText, numberText } from '../../lib/amounts.ts'
import { ExplainedError } from '../../lib/explained-error.ts'
import { importBytesMax, importChangesMax } from '../../model/import-limits.ts'
import { parentOf } from '../../model/names.ts'
import { shellWord } from '../../lib/shell-word.ts'
import { requestText, type PlannedChange } from './plan.ts'
import type { Folder } from './folder/read-folder.ts'

interface Size {
  changes: number
  bytes: number
}

/** Room for the message and the other fields of the body. */
const envelopeBytes = 16 * 1024
const listedMax = 10

/** Says how to write a part that no subfolder can divide. */
export const singleFileAdvice = 'Write a large file with: changewell import FILE TENANT/COLLECTION --in-parts\n' +
  'Delete a large tenant or collection with: changewell tenants delete, or changewell collections delete'

/** @throws ExplainedError that says how to divide the work, if the changes do not fit into one write */
export function assertFitsOneWrite (changes: PlannedChange[], { top, sources, isSpring }: Folder): void {
  const sizes = sizesOf(changes)
  const fits = (tenant: string): boolean => {
    const { changes = 0, bytes = 0 } = sizes.get(tenant) ?? {}
    return changes <= importChangesMax && bytes + envelopeBytes <= importBytesMax
  }
  if (fits(top)) return
  const total = sizes.get(top)!
  // The tenants of a Spring repository have no folders of their own.
  const subfolders = isSpring ? [] : [...sources]
  const parts = subfolders.filter(([tenant]) => sizes.has(tenant) && fits(tenant) && !fits(parentOf(tenant)))
    .sort(([a], [b]) => sizes.get(b)!.changes - sizes.get(a)!.changes)
  const commands = parts.slice(0, listedMax).map(([tenant, { path }]) => (
    `  changewell apply ${shellWord(path)} ${shellWord(tenant)}   # ${countText(sizes.get(tenant)!.changes, 'change')}`))
  if (parts.length > listedMax) commands.push(`  and ${countText(parts.length - listedMax, 'other folder')}`)
  throw new ExplainedError([
    `nothing was written, because the plan has ${countText(total.changes, 'change')} and ${bytesText(total.bytes)}. ` +
      `One write has at most ${numberText(importChangesMax)} changes and ${bytesText(importBytesMax)}.`,
    ...parts.length > 0 ? ['Apply subfolders one by one, with the same options:', ...commands] : [],
    isSpring ? 'Apply the profiles one by one, with --spring-profiles and without --delete.' : singleFileAdvice,
    'Then run this command again for the rest.',
  ].join('\n'))
}

/** Returns the size of the changes of each tenant, with those of its descendants. */
function sizesOf (changes: PlannedChange[]): Map<string, Size> {
  const sizes = new Map<string, Size>()
  for (const change of changes) {
    const bytes = Buffer.byteLength(requestText(change)) + 1
    for (let tenant = change.tenant; tenant !== ''; tenant = parentOf(tenant)) {
      const size = sizes.get(tenant) ?? { changes: 0, bytes: 0 }
      sizes.set(tenant, { changes: size.changes + 1, bytes: size.bytes + bytes })
    }
  }
  return sizes
}
