import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { project } from '../../support/project.ts'

const pages = [
  'clients/node/README.md', 'clients/java/README.md', 'docs/start/node.md', 'docs/start/java.md',
  ...readdirSync(join(project, 'docs/clients')).map((name) => `docs/clients/${name}`),
]

test('no page expects the client libraries in a public registry', async (t) => {
  for (const page of pages) {
    const text = readFileSync(join(project, page), 'utf8')
    t.notMatch(text, /npm (install|i) .*@changewell\//, page)
    const dependencyAt = text.indexOf('<groupId>io.changewell')
    if (dependencyAt !== -1) t.match(text.slice(0, dependencyAt), /mvn .*install|\[Install the client\]/, page)
  }
})
