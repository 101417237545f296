import { ESLint } from 'eslint'
import { test } from 'tap'
import { project } from '../support/project.ts'

const eslint = new ESLint({ cwd: project })

/** Lints a text as the content of this file, and returns the reported phrases with their lines. */
async function phrasesIn (filePath: string, text: string): Promise<string[]> {
  const [result] = await eslint.lintText(text, { filePath })
  return result!.messages.filter(({ ruleId }) => ruleId === 'changewell/plain-english')
    .map(({ line, message }) => `${line}: ${/"(.*?)"/.exec(message)![1]!}`)
}

test('reports unclear wording in comments and strings', async (t) => {
  t.strictSame(await phrasesIn('app/example.ts', `
// The write fails. What happens on a timeout?
// The leader
// shall retry.
log('the client is told')
log(\`the \${name} is told about it\`)
const nobody = 'nobody'
`), ['2: shall', '5: is told', '6: is told'])
})

test('reports unclear wording in Markdown, but not in code', async (t) => {
  t.strictSame(await phrasesIn('docs/example.md', `# Title

| a |
| - |
| nobody reads |

Run \`nobody\`.

\`\`\`sh
nobody
\`\`\`
`), ['5: nobody'])
})
