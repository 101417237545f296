import { blocksOf } from '../docs/code.ts'
import { Preparation, shell } from './preparation.ts'

/** npm ignores later versions. This date also pins indirect dependencies, and packages without a version. */
const publishedBefore = '2026-12-28T00:00:00Z'

const [, , installFlagd] = await blocksOf('docs/start/feature-flags.md', 'sh')

export const nodeFrameworks = packages('node-frameworks', await blocksOf('docs/clients/frameworks.md', 'sh'))

export const nodeFlagd = packages('node-flagd', [installFlagd!])

export const fastifyPlugins = packages('fastify-plugins', [
  ...await blocksOf('docs/reference/plugins.md', 'sh'), 'npm install @fastify/rate-limit @fastify/helmet',
])

export const schemaLibraries = packages('schema-libraries', ['npm install zod fastify-type-provider-zod joi@17 valibot'])

/** Unlike later versions, TypeScript 5 ignores `exports` with `module: commonjs`. */
export const commonJsTools = packages('commonjs-tools', ['npm install jest@30 typescript@5'])

/** A folder with the `node_modules` that the commands install. */
export function packages (name: string, commands: string[]): Preparation {
  const variables = {
    npm_config_before: publishedBefore,
    npm_config_audit: 'false',
    npm_config_ignore_scripts: 'true',
    npm_config_engine_strict: 'false',
  }
  return new Preparation(name, {
    files: { 'package.json': '{}' },
    inputs: [publishedBefore, ...commands],
    install: (folder) => shell(folder, commands.join('\n'), variables),
  })
}
