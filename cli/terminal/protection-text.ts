/* Describes protections and freezes. */
import { escapeLine } from '../../lib/escape-controls.ts'
import { authorText } from '../../presentation/author-text.ts'
import type { ProtectionList, ShownFreeze, ShownProtection } from '../../presentation/protection.ts'
import { stagesText } from '../../model/stage-notation.ts'
import { printRows } from './print-rows.ts'
import { timeText } from './time.ts'

export function printProtections ({ protections, freezes }: ProtectionList): void {
  const noteOf = ({ isDeleted }: { isDeleted?: boolean }): string => isDeleted === true ? ' (the tenant is deleted)' : ''
  const rows = [
    ...protections.map((each) => [each.tenant, each.stages.length > 0 ? 'protected' : 'unprotected', settingText(each) + noteOf(each)]),
    ...freezes.map((each) => [each.tenant, 'frozen', causeText(each) + noteOf(each)]),
  ]
  printRows(['TENANT', 'STATE', 'DETAILS'], rows.map((row) => row.map(escapeLine)))
}

/** Returns a text such as `acme/production is protected: stages 5%:10m; exempt: switches`. */
export function protectionText (protection: ShownProtection): string {
  return escapeLine(`${protection.tenant} is ${protection.stages.length > 0 ? '' : 'not '}protected: ${settingText(protection)}`)
}

/** Returns a text such as `acme is frozen by corp:ann since 2026-11-23 21:45:10.057: Incident 212`. */
export function freezeText (freeze: ShownFreeze): string {
  return escapeLine(`${freeze.tenant} is frozen ${causeText(freeze)}`)
}

function settingText ({ stages, exempt, requireTrial }: ShownProtection): string {
  const rule = requireTrial === true ? '; requires a trial' : ''
  return `stages ${stagesText(stages)}${rule}${exempt.length === 0 ? '' : `; exempt: ${exempt.join(', ')}`}`
}

function causeText (freeze: ShownFreeze): string {
  const { identity, createdAt, reason } = freeze
  return `by ${authorText(identity, freeze) ?? 'an anonymous caller'} since ${timeText(createdAt)}: ${reason}`
}
