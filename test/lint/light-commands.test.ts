import { build } from 'esbuild'
import { test } from 'tap'
import { project } from '../support/project.ts'

const { metafile: { inputs } } = await build({
  absWorkingDir: project, entryPoints: ['app/main.ts'], bundle: true, packages: 'external', platform: 'node', format: 'esm', metafile: true, write: false,
})

/** Returns the files and packages that load together with a file. */
function loadedWith (file: string): string[] {
  const loaded = new Set([file])
  for (const module of loaded) {
    for (const { path, kind } of inputs[module]?.imports ?? []) if (kind !== 'dynamic-import') loaded.add(path)
  }
  return [...loaded]
}

const serverOrNative = /^(plugins|storage|discovery)\/|^app\/server|^(fastify|rocksdb-native|@node-rs\/)/

test('loads the server or a native module only for commands that open a data directory', async (t) => {
  const commands = inputs['cli/commands/index.ts']!.imports.filter(({ kind }) => kind === 'dynamic-import').map(({ path }) => path)
  t.ok(commands.length > 40)
  const heavy = ['app/main.ts', ...commands].filter((file) => loadedWith(file).some((path) => serverOrNative.test(path)))
  t.strictSame(heavy.map((path) => path.replace('cli/commands/', '')).sort(),
    ['backup/recover.ts', 'backup/restore.ts', 'node/docs.ts', 'node/serve.ts'])
})
