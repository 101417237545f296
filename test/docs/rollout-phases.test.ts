import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { project } from '../support/project.ts'

const read = (path: string): string => readFileSync(join(project, path), 'utf8')
const namesIn = (text: string, pattern: RegExp): string[] => (
  [...new Set([...text.matchAll(pattern)].map(([, name]) => name!))])

const page = read('docs/internals/rollouts.md')
const diagram = page.split('```')[1]!
const phases = namesIn(read('model/rollout/phases.ts'), /^ {2}\| \{ name: '(\w+)'/gm)

t.test('draws each phase of the code, and lists them in the order of the code', async (t) => {
  t.ok(phases.length > 0)
  t.strictSame(namesIn(diagram, /\[(\w+)\]/g).sort(), phases.toSorted())
  t.strictSame(namesIn(page.split('\n## ')[0]!, /^\| `(\w+)` \|/gm), phases)
})

t.test('names only actions of the code on the arrows', async (t) => {
  const actions = namesIn(read('model/rollout/decide.ts'), /^ {2}\| \{ type: '([\w-]+)'/gm)
  const drawn = namesIn(diagram, /─ ([a-z-]+) ─/g)
  t.ok(drawn.length > 0)
  t.strictSame(drawn.filter((name) => !actions.includes(name)), [])
})
