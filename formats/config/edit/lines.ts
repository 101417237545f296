import { ExplainedError } from '../../../lib/explained-error.ts'
import { jsonOf, type Members } from '../parse/tree.ts'
import { insertion, lineStart, nextLine, removal, type Span, type Splice } from './splice.ts'

/** A name with a string, in a file with one of them in each line. The span is that of the value. */
export interface Assignment extends Span {
  name: string
  nameStart: number
  value: string
}

/**
 * Returns the splices for a file of assignments. Of several assignments to one name, the last one counts.
 *
 * @param render returns a new line, and the text that replaces the value of an assignment
 * @throws ExplainedError if a value is not a string
 */
export function editLines (
  text: string, assignments: Assignment[], wanted: Members,
  render: { line: (name: string, json: string) => string, value: (replaced: Assignment, json: string) => string }
): Splice[] {
  const splices = assignments.filter(({ name }) => !wanted.has(name))
    .map(({ nameStart, end }) => removal(lineStart(text, nameStart), nextLine(text, end + 1)))
  const effective = new Map(assignments.map((assignment) => [assignment.name, assignment]))
  for (const [name, tree] of wanted) {
    const [old, json] = [effective.get(name), jsonOf(tree)]
    if (!json.startsWith('"')) throw new ExplainedError('the format has only strings')
    if (old === undefined) splices.push(insertion(text.length, render.line(name, json)))
    else if (old.value !== JSON.parse(json)) splices.push({ ...old, text: render.value(old, json) })
  }
  return splices
}
