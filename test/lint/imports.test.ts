import { readdirSync } from 'node:fs'
import { ESLint } from 'eslint'
import { test } from 'tap'
import { project } from '../support/project.ts'

const eslint = new ESLint({ cwd: project, ruleFilter: ({ ruleId }) => ruleId === 'structure/imports' })

async function faultsOf (filePath: string, text: string): Promise<string[]> {
  const [result] = await eslint.lintText(`${text}\n`, { filePath })
  return result!.messages.map(({ message }) => message)
}

test('refuses each kind of import from a higher layer', async (t) => {
  for (const [file, text] of [
    ['storage/rows/new.ts', "import type { Database } from '../database/database.ts'"],
    ['storage/apply/new.ts', "export { readChange } from '../read/history.ts'"],
    ['plugins/http/new.ts', "await import('../auth/index.ts')"],
    ['plugins/writes/new.ts', "export * from '../api/tenants.ts'"],
    ['app/new.ts', "import '../cli/api/call.ts'"],
    ['cli/commands/data/new.ts', "import './put.ts'"],
    ['cli/commands/data/new.ts', "import '../agent/subscription.ts'"],
    ['cli/commands/data/new.ts', "import '../../../storage/rows/keys.ts'"],
    ['cli/commands/data/new.ts', "import '../../../app/server.ts'"],
    ['cli/api/new.ts', "import '../transfer/apply.ts'"],
    ['model/new.ts', "import '../storage/rows/keys.ts'"],
    ['model/new.ts', "import type {} from '../presentation/responses.ts'"],
    ['model/new.ts', "import '../lib/disk/directory.ts'"],
    ['model/new.ts', "import 'node:fs'"],
    ['model/new.ts', "import 'yaml'"],
    ['plugins/features/git/new.ts', "import '../consul/paths.ts'"],
    ['plugins/features/new/new.ts', "import '../other/index.ts'"],
    ['plugins/features/schemas/new.ts', "import '../delivery/index.ts'"],
    ['plugins/raft/new.ts', "import '../retention/index.ts'"],
    ['lib/new.ts', "import '../model/names.ts'"],
    ['formats/new.ts', "import '../storage/rows/keys.ts'"],
    ['storage/read/new.ts', "import '../plan/undo.ts'"],
    ['plugins/api/new.ts', "import '../../presentation/forecast.ts'"],
    ['clients/node/src/new.ts', "import '../../../model/names.ts'"],
    ['console/new.ts', "import '../app/version.ts'"],
    ['console/api/new.ts', "import '../parts/notice.tsx'"],
    ['console/parts/new.ts', "import '../pages/key.tsx'"],
    ['console/pages/new.ts', "import '../app.tsx'"],
    ['console/manual/new.ts', "import '../api/call.ts'"],
    ['plugins/api/new.ts', "import '../../test/support/node.ts'"],
  ] as const) t.match((await faultsOf(file, text)).join(), /must not import/, file)
  t.strictSame(await faultsOf('storage/rows/new.ts', "import type {} from 'fastify'"), ['storage/rows/ must not use Fastify.'])
})

test('refuses imports from each folder of the store into each feature, also of types', async (t) => {
  const features = [...readdirSync(`${project}/plugins/features`), 'new']
  const text = features.map((name) => `import type {} from '../features/${name}/index.ts'`).join('\n')
  const expected = features.map((name) => `The store must not import the feature ${name}. Call it through plugins/seams.`)
  for (const folder of readdirSync(`${project}/plugins`).filter((name) => !['features', 'README.md'].includes(name))) {
    t.strictSame(await faultsOf(`plugins/${folder}/new.ts`, text), expected, folder)
  }
})

test('lets the types of responses load no code of the server', async (t) => {
  const file = 'presentation/responses.ts'
  t.strictSame(await faultsOf(file, "import type { usage } from '../plugins/api/usage.ts'"), [])
  t.strictSame(await faultsOf(file, "import { type usage } from '../plugins/api/usage.ts'"),
    ['presentation/ must not import plugins/api/usage.ts. Move the shared code to a lower layer.'])
})

test('accepts imports from the same and from lower layers', async (t) => {
  t.strictSame(await faultsOf('plugins/api/new.ts', "import './tenants.ts'\nimport '../auth/index.ts'\nimport '../../model/names.ts'"), [])
})

test('refuses an import that closes a cycle', async (t) => {
  t.strictSame(await faultsOf('model/problem.ts', "import type {} from './cluster-version.ts'"),
    ['Import cycle: model/problem.ts -> model/cluster-version.ts -> model/problem.ts.'])
})

test('refuses an import that closes a cycle of folders, at any depth', async (t) => {
  const delivery = 'plugins/features/delivery'
  for (const [file, text, cycle] of [
    ['plugins/auth/new.ts', "import '../writes/memory-of.ts'", 'plugins/auth/ -> plugins/writes/ -> plugins/auth/'],
    [`${delivery}/proposals/new.ts`, "import type {} from '../rollouts/run.ts'", `${delivery}/proposals/ -> ${delivery}/rollouts/ -> ${delivery}/proposals/`],
    ['plugins/auth/jwt/new/new.ts', "await import('../../../writes/index.ts')", 'plugins/auth/ -> plugins/writes/ -> plugins/auth/'],
    ['plugins/raft/runtime/new.ts', "export * from '../requests/router.ts'", 'plugins/raft/runtime/ -> plugins/raft/requests/ -> plugins/raft/runtime/'],
  ] as const) t.match((await faultsOf(file, text)).join(), `Folder cycle: ${cycle}, because `, file)
})

test('accepts imports in both directions between a folder and its subfolder', async (t) => {
  t.strictSame(await faultsOf('plugins/raft/new.ts', "import './runtime/runtime.ts'"), [])
  t.strictSame(await faultsOf('plugins/raft/runtime/new.ts', "import '../node-options.ts'"), [])
})

test('lets the entry of the command only start the command line', async (t) => {
  t.strictSame(await faultsOf('app/main.ts', "import '../cli/main.ts'"), [])
  t.match((await faultsOf('app/main.ts', "import '../cli/commands/data/put.ts'")).join(), /must not import/)
  t.strictSame(await faultsOf('cli/api/new.ts', "import '../../app/config.ts'"), [])
})
