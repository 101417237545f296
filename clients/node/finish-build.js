// Runs after both builds. Jest and TypeScript with `module: node16` cannot require an ES module, so they get CommonJS.
// Node.js and bundlers get the ES modules also for `require`, because `instanceof` fails between two loaded builds.
import { copyFileSync, readdirSync, rmSync, writeFileSync } from 'node:fs'

writeFileSync('dist/cjs/package.json', '{ "type": "commonjs" }\n')
// Two declarations of a class with private members are not compatible, so both builds use the same declarations.
for (const path of readdirSync('dist', { recursive: true })) {
  if (path.endsWith('.d.ts') && !path.startsWith('cjs')) rmSync(`dist/${path}`)
}
// Only the CommonJS declarations have comments, which keeps the package small.
copyFileSync('dist/cjs/fastify.d.ts', 'dist/fastify.d.ts')
writeFileSync('dist/index.d.ts', "export * from './cjs/index.js'\n")
