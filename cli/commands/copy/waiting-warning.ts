import { waitCauses } from '../../../formats/mark/state.ts'
import { shortList } from '../../../lib/amounts.ts'
import { leftOutName } from '../../../presentation/left-out.ts'
import type { LeftOut } from '../../../presentation/responses.ts'
import { callOf, nullIfRefused, type StreamCall } from '../../api/call.ts'
import { tenantPath } from '../../api/paths.ts'
import { printWarning } from '../../terminal/print-warning.ts'

/** An export also removes the changes that `apply --partial` could not write. They can be those of other teams. */
export async function warnOfWaitingChanges (send: StreamCall, top: string): Promise<void> {
  // A node of 0.4.0 lacks the route.
  const found = await callOf(send)<LeftOut>('GET', `${tenantPath(top)}/left-out`).catch(nullIfRefused)
  const waiting = found?.body.items.filter(({ reason }) => waitCauses.some((cause) => cause === reason)) ?? []
  if (waiting.length === 0) return
  printWarning(`the folder lacks changes from Git that wait for a later job: ${shortList(waiting.map(leftOutName))}. ` +
    'To keep them, restore their lines before you commit.')
}
