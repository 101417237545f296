// Runs after both builds: see docs/decisions/0078-the-node-client-has-two-builds.md.
import { readdirSync, rmSync, writeFileSync } from 'node:fs'

writeFileSync('dist/cjs/package.json', '{ "type": "commonjs" }\n')
// Two declarations of a class with private members are not compatible, so both builds use the same declarations.
for (const path of readdirSync('dist', { recursive: true })) {
  if (path.endsWith('.d.ts') && !path.startsWith('cjs') && path !== 'fastify.d.ts') rmSync(`dist/${path}`)
}
writeFileSync('dist/index.d.ts', "export * from './cjs/index.js'\n")
