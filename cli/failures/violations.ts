import { describeViolation, type Violations } from '../../model/schema-violation.ts'
import { escapeLine } from '../../lib/escape-controls.ts'

/** Returns one indented line for each violation. Each line starts with a line end. */
export function listViolations ({ violations, truncated }: Violations): string {
  const lines = violations.map(describeViolation)
  if (truncated) lines.push('There may be more violations.')
  return lines.map((line) => `\n  ${escapeLine(line)}`).join('')
}

/** Explains the error SCHEMA_VIOLATED. */
export function explainViolations (problem: Violations & { existing?: true }): string {
  const list = listViolations(problem)
  if (problem.existing) {
    return `existing values violate the schema. Nothing was written.${list}\nCorrect the values, or add --force.`
  }
  const schemas = new Set(problem.violations.map(({ from, collection, pattern }) => (
    escapeLine(`${JSON.stringify(pattern)} of ${from}/${collection.replaceAll('/', '%2F')}`))))
  return `the write violates the ${schemas.size === 1 ? 'schema' : 'schemas'} ${[...schemas].join(', ')}. Nothing was written.${list}`
}
