import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { ErrorObject } from 'ajv'
import { compileSchema } from '../../plugins/features/schemas/validator/compile.ts'
import { parseExactly } from '../../plugins/features/schemas/validator/exact-json.ts'
import { InvalidSchema, isObject } from '../../plugins/features/schemas/validator/keywords.ts'
import { loadValidator } from '../../plugins/features/schemas/validator/runtime.ts'

/* Runs the required tests of the JSON Schema Test Suite. The exit code is 1 if a result is wrong. */

interface Group {
  description: string
  schema: unknown
  tests: Array<{ description: string, data: unknown, valid: boolean }>
}

type Outcome = 'passed' | 'refused' | 'stricter' | 'wrong'

const dialects = {
  'draft2020-12': 'https://json-schema.org/draft/2020-12/schema',
  draft7: 'http://json-schema.org/draft-07/schema#',
}

const folder = join(process.argv[2] ?? '', 'tests')
if (process.argv[2] === undefined || !existsSync(folder)) {
  console.error('usage: npx tsx test/schemas/conformance.ts FOLDER, with a clone of json-schema-org/JSON-Schema-Test-Suite')
  process.exit(1)
}

for (const [dialect, $schema] of Object.entries(dialects)) {
  const counts: Record<Outcome, number> = { passed: 0, refused: 0, stricter: 0, wrong: 0 }
  for (const file of readdirSync(join(folder, dialect)).filter((name) => name.endsWith('.json'))) {
    for (const group of JSON.parse(readFileSync(join(folder, dialect, file), 'utf8')) as Group[]) {
      const schema = isObject(group.schema) ? { $schema, ...group.schema } : group.schema
      for (const test of group.tests) {
        const outcome = outcomeOf(schema, test)
        counts[outcome]++
        if (outcome !== 'passed') console.log(`${outcome}: ${dialect}/${file}: ${group.description}: ${test.description}`)
      }
    }
  }
  console.log(`${dialect}: ${Object.entries(counts).map(([outcome, count]) => `${count} ${outcome}`).join(', ')}`)
  if (counts.wrong > 0 || counts.passed === 0) process.exitCode = 1
}

function outcomeOf (schema: unknown, { data, valid }: Group['tests'][number]): Outcome {
  const json = parseExactly(JSON.stringify(data))
  try {
    const text = JSON.stringify(schema)
    const results = [false, true].map((allErrors) => loadValidator(compileSchema(text, allErrors))(json))
    if (results.every((errors) => (errors === null) === valid)) return 'passed'
    const isStricter = valid && results.every((errors) => errors?.every((error) => isDocumentedRule(schema, error)))
    return isStricter ? 'stricter' : 'wrong'
  } catch (error) {
    return error instanceof InvalidSchema ? 'refused' : 'wrong'
  }
}

/** The suite expects a validator to ignore `format`, and in draft-07 also the keywords beside `$ref`. */
function isDocumentedRule (schema: unknown, { keyword, schemaPath }: ErrorObject): boolean {
  const parent = schemaPath.split('/').slice(1, -1).reduce((part, name) => isObject(part) ? part[name] : null, schema)
  const isDraft7 = isObject(schema) && schema.$schema === dialects.draft7
  return keyword === 'format' || (isDraft7 && isObject(parent) && '$ref' in parent)
}
