/* An ESLint rule for the direction of imports, which ARCHITECTURE.md describes. It also refuses cycles. */
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { posix, relative, sep } from 'node:path'
import { FolderGraph } from './folder-graph.js'

/** The lowest layers, which the server and the programs both use. */
const base = ['formats/', 'model/', 'lib/']

const server = ['app/', 'plugins/', 'discovery/', 'storage/']

const store = ['plugins/', '!plugins/features/', 'discovery/', 'storage/', ...base]

/** Returns the layers that a part of the command line may import: the named parts, and none of the server. */
function cli (...parts) {
  const shared = ['app/config.ts', 'app/read-settings.ts', 'app/version.ts', 'clients/node/src/', 'presentation/', ...base]
  return [...parts.map((part) => `cli/${part}/`), ...shared]
}

const forCommands = cli('transfer', 'tree', 'sealing', 'writes', 'files', 'options', 'api', 'processes', 'certificates', 'failures', 'terminal')

/**
 * Maps each layer to the other layers that it may import. A file belongs to the longest path that it starts with. In
 * the lists, a path also stands for the layers in its subfolders. `!` excludes a layer, and `type` allows only
 * `import type`, which loads no code.
 */
const layers = {
  'app/main.ts': ['cli/main.ts'],
  'cli/main.ts': cli('commands', 'options', 'failures', 'terminal'),
  'cli/commands/index.ts': ['cli/commands/'],
  'cli/commands/node/': [...forCommands, ...server],
  'cli/commands/backup/': [...forCommands, ...server],
  'cli/commands/': forCommands,
  // Restores a backup to a temporary database. `load` imports this file only if it gets a backup.
  'cli/transfer/backup-source.ts': [...forCommands, 'storage/'],
  'cli/transfer/': cli('transfer', 'sealing', 'files', 'options', 'api', 'failures', 'terminal'),
  'cli/tree/': cli('files', 'api', 'terminal'),
  'cli/sealing/': cli('files', 'api', 'failures', 'terminal'),
  'cli/writes/': cli('options', 'api', 'failures', 'terminal'),
  'cli/files/': cli('api', 'failures', 'terminal'),
  'cli/options/': cli('api'),
  'cli/api/': cli('failures', 'terminal'),
  'cli/processes/': cli(),
  'cli/certificates/': cli(),
  'cli/failures/': cli(),
  'cli/terminal/': cli(),
  'app/config.ts': ['app/read-settings.ts', ...base],
  'app/read-settings.ts': base,
  'app/version.ts': [],
  'app/': ['app/config.ts', 'app/read-settings.ts', 'app/version.ts', 'plugins/', 'discovery/', 'storage/', ...base],
  'plugins/features/': store,
  'plugins/api/': store,
  'plugins/retention/': [...store, '!plugins/api/'],
  'plugins/': ['plugins/http/', 'plugins/connections/', 'plugins/raft/core/', 'discovery/', 'storage/', ...base],
  'plugins/raft/core/': [],
  'plugins/http/': ['plugins/connections/', 'storage/', ...base],
  'plugins/connections/': base,
  'discovery/': base,
  'storage/backup/': ['storage/', ...base],
  'storage/snapshots/': ['storage/database/', 'storage/read/', 'storage/engine/', 'storage/rows/', ...base],
  'storage/salvage/': ['storage/database/', 'storage/apply/', 'storage/read/', 'storage/engine/', 'storage/rows/', ...base],
  'storage/database/': ['storage/apply/', 'storage/read/', 'storage/engine/', 'storage/rows/', ...base],
  'storage/plan/': ['storage/read/', 'storage/engine/', 'storage/rows/', ...base],
  'storage/apply/': ['storage/engine/', 'storage/rows/', ...base],
  'storage/read/': ['storage/engine/', 'storage/rows/', ...base],
  'storage/engine/': ['storage/rows/', ...base],
  'storage/rows/': base,
  'storage/': [],
  // The types of responses are derived from the schemas of the routes.
  'presentation/': ['type plugins/api/', 'type plugins/features/', 'type plugins/http/', ...base],
  'formats/': ['model/', 'lib/'],
  'model/': ['lib/', '!lib/disk/'],
  'lib/disk/': ['lib/'],
  'lib/': [],
  'clients/node/src/': [],
  'tools/release/': ['lib/'],
  'console/': ['console/', 'presentation/', ...base],
  'console/pages/': ['console/parts/', 'console/api/', 'presentation/', ...base],
  'console/parts/': ['console/api/', 'presentation/', ...base],
  'console/api/': ['presentation/', ...base],
  'console/manual/': ['presentation/', ...base],
  // These files run in Node.js, and start instances with the client library.
  'console/screenshots.ts': ['console/', 'clients/node/src/'],
  'console/example-data.ts': ['clients/node/src/', 'presentation/', ...base],
}

const withoutFastify = /^(discovery|storage|presentation|formats|model|lib)\//

/** The model has no I/O and no parsers of files, so it imports only these modules from outside the project. */
const modelPackages = /^(node:(buffer|string_decoder)|@node-rs\/crc32|jose\/.*)$/

function layerOf (file) {
  return Object.keys(layers).filter((path) => file.startsWith(path)).sort((a, b) => b.length - a.length)[0]
}

function isAllowed (from, file, isType) {
  const to = layerOf(file) ?? file
  // `app/` is a layer of its own, and does not stand for the entry of the command.
  const includesTarget = (path) => path === 'app/' ? to === path : to.startsWith(path)
  const allowed = isType ? layers[from].map((path) => path.replace(/^type /, '')) : layers[from]
  return to === from || (allowed.some(includesTarget) && !allowed.includes(`!${to}`))
}

/** The features that a feature may import. A proposal shows the schemas that apply to it. */
const usedFeatures = { delivery: ['schemas'] }

function featureFaultOf (file, imported) {
  const [from, to] = [file, imported].map((path) => /^plugins\/features\/([^/]+)\//.exec(path)?.[1])
  if (!file.startsWith('plugins/') || to === undefined || to === from) return null
  if (from === undefined) return `The store must not import the feature ${to}. Call it through plugins/seams.`
  if (usedFeatures[from]?.includes(to)) return null
  return `The feature ${from} must not import the feature ${to}. Move the shared code to the store or the model.`
}

const commandList = 'cli/commands/index.ts'

function isCommand (file) {
  return file.startsWith('cli/commands/') && importsOf(commandList).includes(file)
}

/** Returns the folder of a group of commands, such as `cli/commands/data/`, or undefined. */
function groupOf (file) {
  return /^cli\/commands\/[^/]+\//.exec(file)?.[0]
}

/** Maps each file to the files that it imports, also for types. */
const graph = new Map()

function importsOf (file) {
  if (!graph.has(file)) {
    const text = existsSync(file) ? readFileSync(file, 'utf8') : ''
    const paths = [...text.matchAll(/(?:\bfrom |^import |\bimport\()'(\.[^']+)'/gm)]
    graph.set(file, paths.map(([, path]) => posix.join(file, '..', path)))
  }
  return graph.get(file)
}

/** Returns the files from `file` to `target`, or null if `file` does not depend on `target`. */
function pathTo (target, file, seen = new Set()) {
  if (file === target) return [file]
  if (seen.has(file)) return null
  seen.add(file)
  for (const next of importsOf(file)) {
    const path = pathTo(target, next, seen)
    if (path !== null) return [file, ...path]
  }
  return null
}

/** The entry of the command stands above `cli`, and so above the rest of its own folder, which `cli` imports. */
const entry = 'app/main.ts'

/** Returns the source files of all layers. */
function sourceFiles () {
  const topFolders = new Set(Object.keys(layers).map((path) => /^clients\/node\/src|^[^/]+/.exec(path)[0]))
  return [...topFolders].filter((folder) => existsSync(folder))
    .flatMap((folder) => readdirSync(folder, { recursive: true }).map((name) => `${folder}/${name.replaceAll(sep, '/')}`))
    .filter((file) => /\.(js|mjs|ts|tsx)$/.test(file) && layerOf(file) !== undefined)
    .sort()
}

function readFolders () {
  const folders = new FolderGraph()
  for (const file of sourceFiles().filter((file) => file !== entry)) {
    // An import against the layers has its own error. In the graph, it would put many correct imports on a cycle.
    const allowed = importsOf(file).filter((imported) => isAllowed(layerOf(file), imported, true))
    for (const imported of allowed) folders.add(file, imported)
  }
  return folders
}

const folders = readFolders()

/**
 * ESLint keeps the result of a file until the file or the configuration changes, but a change of another file can also
 * close or open a cycle. The configuration therefore contains this list, which is normally empty.
 */
export const folderCycles = folders.cycles()

function cycleFaultOf (file, imported) {
  const files = pathTo(file, imported)
  if (files !== null) return `Import cycle: ${[file, ...files].join(' -> ')}.`
  return file === entry ? null : folders.describeCycle(file, imported)
}

export default {
  meta: { type: 'problem', schema: [] },
  create (context) {
    const file = relative(context.cwd, context.filename).replaceAll(sep, '/')
    const layer = layerOf(file)
    if (layer === undefined) return {}
    function faultOf (name, isType) {
      if (name.includes('fastify') && withoutFastify.test(file)) return `${layer} must not use Fastify.`
      if (name === 'typebox' && !isType && file !== 'lib/schema-type.ts') return 'Import Type from lib/schema-type.ts, which the build bundles.'
      if (!name.startsWith('.')) return layer === 'model/' && !modelPackages.test(name) ? `model/ must not import ${name}.` : null
      const imported = posix.join(file, '..', name)
      const featureFault = featureFaultOf(file, imported)
      if (featureFault !== null) return featureFault
      if (!isAllowed(layer, imported, isType)) return `${layer} must not import ${imported}. Move the shared code to a lower layer.`
      const isForeign = isCommand(imported) || (groupOf(imported) !== undefined && groupOf(imported) !== groupOf(file))
      if (isForeign && file !== commandList) return `A command must not import ${imported}. Move the shared code to a lower layer.`
      return cycleFaultOf(file, imported)
    }
    function check ({ source, importKind }) {
      const message = typeof source?.value === 'string' ? faultOf(source.value, importKind === 'type') : null
      if (message !== null) context.report({ node: source, message })
    }
    return { 'ImportDeclaration, ImportExpression, ExportNamedDeclaration, ExportAllDeclaration': check }
  },
}
