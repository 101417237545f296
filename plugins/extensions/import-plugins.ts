import { createHash } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { basename, parse, resolve } from 'node:path'
import { importUserModule, isModulePath } from '../../lib/user-module.ts'
import { PluginError, runStep } from './plugin-error.ts'

export interface NamedPlugin {
  name: string
  main: Function
  /** The module, if the plugin comes from the setting. */
  file?: string
  /** Identifies the content of the module, but not that of its imports. */
  digest?: string
}

/**
 * Returns the plugins of the setting, and then those of a program.
 *
 * @throws PluginError
 */
export async function importPlugins (
  setting: string, functions: readonly unknown[]
): Promise<NamedPlugin[]> {
  const plugins: NamedPlugin[] = []
  const modules = setting.split(/[,\n]/).map((text) => text.trim()).filter((text) => text !== '')
  for (const module of modules) plugins.push(await importPlugin(module))
  plugins.push(...functions.map(namePlugin))

  const names = plugins.map(({ name }) => name)
  const repeated = names.find((name, at) => names.indexOf(name) !== at)
  if (repeated === undefined) return plugins
  throw new PluginError(repeated, 'is listed twice. Remove one, or rename its file or function.')
}

async function importPlugin (module: string): Promise<NamedPlugin> {
  const { main, file } = await runStep(module, 'cannot be loaded', () => (
    importUserModule(module).catch((error) => {
      const fix = fixFor(module, error)
      throw fix === null ? error : new Error(`${error.message}. ${fix}`, { cause: error })
    })))
  if (typeof main !== 'function') {
    throw new PluginError(module, 'has no function as its default export. ' +
      'Write: export default async function (app) { ... }')
  }
  const name = isModulePath(module) ? nameOfFile(module) : module
  if (file === null) return { name, main }
  const digest = createHash('sha256').update(await readFile(file)).digest('hex').slice(0, 8)
  return { name, main, file, digest }
}

function fixFor (module: string, error: { isMissing?: true, code?: string }): string | null {
  if (error?.isMissing === true) {
    return isModulePath(module)
      ? 'In CHANGEWELL_PLUGINS, name a file with its extension.'
      : 'Install it there with npm install, or start a path with ./ in CHANGEWELL_PLUGINS.'
  }
  if (!(error instanceof SyntaxError) && error?.code !== 'ERR_UNKNOWN_FILE_EXTENSION') return null
  if (/\.[cm]?ts$/.test(module)) return 'Compile it to JavaScript first.'
  // Node.js reports the place of a syntax error only if nothing catches it.
  return `To see the line, run: node --import ${module} --eval 0`
}

function nameOfFile (path: string): string {
  const { name, dir } = parse(resolve(path))
  return name === 'index' ? basename(dir) : name
}

function namePlugin (main: unknown, at: number): NamedPlugin {
  const position = `plugins[${at}]`
  if (typeof main !== 'function') {
    throw new PluginError(position, 'is not a function. Pass the default export of its module.')
  }
  // `fastify-plugin` invents a name with a counter if it gets none.
  const declared = String(Reflect.get(main, Symbol.for('fastify.display-name')) ?? '')
  const name = declared === '' || /-auto-\d+$/.test(declared) ? main.name : declared
  return { name: name === '' || name === 'default' ? position : name, main }
}
