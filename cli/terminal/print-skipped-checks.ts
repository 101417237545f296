import { describeSkippedChecks } from '../../presentation/skipped-checks.ts'
import { printWarning } from './print-warning.ts'

export function printSkippedChecks (response: { skippedChecks?: string[] } | null): void {
  if (response?.skippedChecks !== undefined) printWarning(describeSkippedChecks(response.skippedChecks))
}
