import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

/** The environment for npm. A registry can need the additional CAs, which `test/run.js` passes under another name. */
export const npmEnvironment: NodeJS.ProcessEnv = {
  NODE_EXTRA_CA_CERTS: process.env.TEST_EXTRA_CA_CERTS, ...process.env,
}

/** Three in four packages belong to these tools, which the build does not use. */
const testTools = ['@eslint/markdown', 'axe-core', 'c8', 'eslint', 'neostandard', 'oidc-provider', 'playwright-core', 'tap', 'typedoc']

/** Removes the test tools from the `package.json` of a copy of the project, which shortens its installation. */
export function omitTestTools (copy: string): void {
  const path = join(copy, 'package.json')
  const manifest = JSON.parse(readFileSync(path, 'utf8'))
  for (const name of testTools) delete manifest.devDependencies[name]
  writeFileSync(path, JSON.stringify(manifest))
}
