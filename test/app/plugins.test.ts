import { dirname, relative, resolve } from 'node:path'
import { test } from 'tap'
import ts from 'typescript'
import { buildNode, startNode } from '../support/node.ts'
import { recordPlugins } from '../support/plugins.ts'

interface Plugin {
  name: string
  dependencies: string[]
  file: ts.SourceFile
}

const { options } = ts.convertCompilerOptionsFromJson(ts.readConfigFile('tsconfig.json', ts.sys.readFile).config.compilerOptions, '.')
const program = ts.createProgram(['app/server.ts'], options)
const checker = program.getTypeChecker()
const pathOf = ({ fileName }: ts.SourceFile): string => relative('.', fileName)

/** Each file whose default export is a call of `fp`. */
const plugins: Plugin[] = program.getSourceFiles().flatMap((file) => {
  const [, name, list = ''] = /^export default fp\(\w+, \{\s+name: '(.+?)'(?:.*dependencies: \[(.*?)\])?/ms.exec(file.text) ?? []
  return name === undefined ? [] : [{ name, dependencies: list.match(/[\w/-]+/g) ?? [], file }]
})

/** Returns a file and all files in plugins/ whose code it loads, except other plugins. */
function filesOf (entry: ts.SourceFile): Set<ts.SourceFile> {
  const files = new Set([entry])
  for (const file of files) {
    for (const { importClause, moduleSpecifier } of file.statements.filter(ts.isImportDeclaration)) {
      if (importClause?.phaseModifier === ts.SyntaxKind.TypeKeyword) continue
      const found = program.getSourceFile(resolve(dirname(file.fileName), (moduleSpecifier as ts.StringLiteral).text))
      if (found !== undefined && pathOf(found).startsWith('plugins/') && !plugins.some(({ file }) => file === found)) files.add(found)
    }
  }
  return files
}

/** Returns the decorators that a file reads, as in `app.raft` or `const { raft } = app`. */
function usedIn (file: ts.SourceFile, decorators: Set<string>): Set<string> {
  const used = new Set<string>()
  function visit (node: ts.Node): void {
    const [name, object] = ts.isPropertyAccessExpression(node)
      ? [node.name.text, node.expression]
      : ts.isBindingElement(node) ? [(node.propertyName ?? node.name).getText(), node.parent] : []
    if (name !== undefined && decorators.has(name) && !used.has(name)) {
      const declarations = checker.getTypeAtLocation(object!).getNonNullableType().getProperty(name)?.declarations ?? []
      const owners = declarations.map(({ parent }) => parent).filter(ts.isInterfaceDeclaration)
      if (owners.some((owner) => owner.name.text.startsWith('Fastify'))) used.add(name)
    }
    node.forEachChild(visit)
  }
  visit(file)
  return used
}

test('each plugin declares the plugins whose decorators it uses, and the store uses no feature', async (t) => {
  const { decorators } = await recordPlugins(t)
  const providers = new Map(decorators.filter(({ name }) => name !== 'config').map(({ name, plugin }) => [name, plugin]))
  const uses = plugins.flatMap(({ name, dependencies, file }) => [...filesOf(file)].flatMap((each) => (
    [...usedIn(each, new Set(providers.keys()))].map((decorator) => {
      const provider = providers.get(decorator)!
      return { text: `${name} uses ${decorator} of ${provider} in ${pathOf(each)}`, isDeclared: [name, ...dependencies].includes(provider) }
    }))))
  t.ok(uses.some(({ text }) => text === 'queue uses raft of raft in plugins/queue/index.ts'), 'finds a destructured decorator')
  t.strictSame(uses.filter(({ isDeclared }) => !isDeclared).map(({ text }) => text), [])

  const features = plugins.filter(({ file }) => pathOf(file).startsWith('plugins/features/')).map(({ name }) => name)
  const store = plugins.filter(({ name }) => !features.includes(name))
  t.ok(features.includes('consumers'))
  t.strictSame(store.flatMap(({ dependencies }) => dependencies).filter((name) => features.includes(name)), [])
})

test('only encapsulated plugins add routes', async (t) => {
  const { app, routes } = await recordPlugins(t)
  const groups = plugins.filter(({ file }) => /^plugins\/(api\/|features\/\w+\/routes)/.test(pathOf(file)))
    .map(({ name }) => name)
  // A group that is not encapsulated would add its routes to the instance of its parent.
  const owners = new Set(routes.map(({ instance }) => instance === app ? 'root' : instance.pluginName))
  t.strictSame([...owners].sort(), groups.filter((name) => name !== 'api').sort())
})

test('connects to peers only when all plugins are registered', async (t) => {
  async function join (config: Parameters<typeof startNode>[1]) {
    const { app, port } = await startNode(t, config)
    const address = await app.raft.listen('127.0.0.1', 0)
    await app.raft.announce({ peer: { host: '127.0.0.1', port: Number(address.split(':')[1]) }, api: { host: '127.0.0.1', port } })
    return { app, address }
  }
  const first = await join({})
  await join({ join: first.address, role: 'replica' })
  await first.app.close()
  const app = await buildNode(t, { dataDir: first.app.config.dataDir })
  const peers = (): number => app.raft.members.filter(({ peer }) => peer !== null).length
  t.equal(peers(), 0)
  await app.ready()
  t.equal(peers(), 1)
})
