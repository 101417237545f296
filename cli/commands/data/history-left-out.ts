import { leftOutLines } from '../../../presentation/left-out.ts'
import type { LeftOut } from '../../../presentation/responses.ts'
import { nullIfRefused, type StreamCall } from '../../api/call.ts'
import { tenantPath } from '../../api/paths.ts'
import { readJson } from '../../api/raw-json.ts'
import type { SubtreeName } from '../../api/subtree.ts'
import { inLine } from '../../terminal/guard.ts'

/** Returns a paragraph about the changes from Git that are not in effect, or an empty text. */
export async function describeLeftOut (
  send: StreamCall, { tenant, collection }: SubtreeName, isOwn: boolean
): Promise<string> {
  const query = `inherit=${!isOwn}&descendants=${collection === undefined}`
  // A node of 0.4.0 lacks the route.
  const found = await readJson<LeftOut>(send, `${tenantPath(tenant)}/left-out?${query}`).catch(nullIfRefused)
  if (found === null) return ''
  const items = found.items.filter((item) => collection === undefined || item.collection === collection)
  const lines = [
    ...items.length === 0 ? [] : ['Changes from Git are not in effect:', ...leftOutLines(items)],
    ...found.gaps.map((gap) => `The comparison with Git is incomplete. ${gap}`),
  ]
  return lines.length === 0 ? '' : `${lines.map((line) => inLine(line)).join('\n')}\n\n`
}
