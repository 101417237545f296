import type { ComponentChildren } from 'preact'
import { ApiError } from '../api/call.ts'
import { placeOf } from '../api/change.ts'
import type { Violation } from '../../model/schema-violation.ts'

/** A message about an error, a warning or a success. */
export function Notice ({ kind = 'error', children }: { kind?: 'error' | 'warning' | 'good', children: ComponentChildren }) {
  return <div class={`notice ${kind}`} role={kind === 'error' ? 'alert' : 'status'}>{children}</div>
}

/** Shows an error, or nothing. */
export function Failure ({ error }: { error: Error | undefined }) {
  if (error === undefined) return null
  if (!(error instanceof ApiError) || error.code !== 'SCHEMA_VIOLATED') return <Notice>{error.message}</Notice>
  const lines = (error.facts.violations as Violation[]).map((violation) => (
    `${placeOf(violation)}: ${violation.pointer} ${violation.message} (schema ${violation.pattern} of ${violation.from})`))
  return <Notice><p><b>These values violate a schema. Nothing was written.</b></p><Lines lines={lines} /></Notice>
}

/** Shows warnings, or nothing. */
export function Warnings ({ warnings }: { warnings: string[] }) {
  if (warnings.length === 0) return null
  return <Notice kind='warning'><Lines lines={warnings} /></Notice>
}

/** A longer list would hide the rest of the page. */
const linesMax = 20

function Lines ({ lines }: { lines: string[] }) {
  return (
    <>
      {lines.slice(0, linesMax).map((line, at) => <p key={at}>{line}</p>)}
      {lines.length > linesMax && <p>and {lines.length - linesMax} more</p>}
    </>
  )
}
