// Runs after both builds. Jest and TypeScript with `module: node16` cannot require an ES module, so they get CommonJS.
// Node.js and bundlers get the ES modules also for `require`, because `instanceof` fails between two loaded builds.
import { copyFileSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'

writeFileSync('dist/cjs/package.json', '{ "type": "commonjs" }\n')
// A program cannot reach the declarations of internal modules.
const reachable = new Set([join('cjs', 'index.d.ts'), join('cjs', 'fastify.d.ts')])
for (const path of reachable) {
  const imports = readFileSync(`dist/${path}`, 'utf8').matchAll(/['"](\.\.?\/.+?)\.[jt]s['"]/g)
  for (const [, name] of imports) reachable.add(join(dirname(path), `${name}.d.ts`))
}
// Two declarations of a class with private members are not compatible, so both builds use the same declarations.
for (const path of readdirSync('dist', { recursive: true })) {
  if (path.endsWith('.d.ts') && !reachable.has(path)) rmSync(`dist/${path}`)
}
// Only the CommonJS declarations have comments, which keeps the package small.
copyFileSync('dist/cjs/fastify.d.ts', 'dist/fastify.d.ts')
writeFileSync('dist/index.d.ts', "export * from './cjs/index.js'\n")
// The compiler indents with four spaces. Tabs make the package smaller, and no string spans several lines.
for (const path of readdirSync('dist', { recursive: true }).filter((path) => path.endsWith('.js'))) {
  const text = readFileSync(`dist/${path}`, 'utf8')
  writeFileSync(`dist/${path}`, text.replace(/^(?: {4})+/gm, (indent) => '\t'.repeat(indent.length / 4)))
}
