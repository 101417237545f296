/*
 * Packs the commands that call a node into one file without native code. Each module is a comment in this file, so a
 * command parses only the modules that it uses. See docs/decisions/0170-the-command-is-one-file.md.
 *
 * Usage: node tools/build-command.js FILE
 */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, extname, resolve } from 'node:path'
import { build, transform } from 'esbuild'
import { licensesOf } from './licenses.js'

const entry = 'app/main.ts'

/** These modules open a database, start a node, or load the large client for Kubernetes. */
const packageModules =
  /\/(node\/(serve|demo|docs|local-cluster)|backup\/(restore|recover)|backup-source|controller\/command)\.ts$/

const compileOptions = {
  format: 'cjs',
  target: 'node20',
  supported: { 'dynamic-import': false },
  // The names stay, for stack traces.
  minifyWhitespace: true,
  minifySyntax: true,
  legalComments: 'none',
}

/** esbuild starts most modules with the same functions for their exports. The file contains them only once. */
const [exportHelpers] = (await transform('export let x', compileOptions)).code.split('var stdin_exports')

const inputs = await findModules()
const lines = await Promise.all(Object.entries(inputs).map(async ([path, { imports }]) => {
  const packed = imports.filter(({ external }) => !external)
  const paths = Object.fromEntries(packed.map(({ original, path }) => [original, path]))
  return `${JSON.stringify(path)}: () => { //${JSON.stringify({ paths, code: await compile(path) })}\n},`
}))
const text = `#!/usr/bin/env node
${exportHelpers}
${runModules}
runModules('${entry}', {
${lines.join('\n')}
}, { __export, __toCommonJS })
/*
Changewell has the Apache License 2.0. This file also contains the following packages.

${licensesOf(Object.keys(inputs)).replaceAll('*/', '* /')}
*/
`
const [, , output] = process.argv
mkdirSync(dirname(output), { recursive: true })
// ASCII needs no decoding.
writeFileSync(output, text.replace(/[\u0080-\uffff]/g, escapeCharacter), { mode: 0o755 })

/**
 * The loader at the start of the file.
 *
 * @param {string} entry
 * @param {Record<string, Function>} modules by path. The comment in each function is JSON with the CommonJS code and
 *   the paths of its imports.
 * @param {Record<string, Function>} helpers functions that each module can call
 */
function runModules (entry, modules, helpers) {
  const builtin = process.getBuiltinModule
  if (builtin === undefined) {
    console.error(`changewell: Node.js ${process.version} is too old. Install the latest release of Node.js 20, or a later one.`)
    process.exit(1)
  }
  // Most commands import these modules without using them. The proxy is the prototype, because `import *` keeps that.
  const costly = /^node:(child_process|crypto|https|perf_hooks|tls|zlib)$/
  const onFirstUse = (name) => Object.create(
    new Proxy({}, { get: (_, key) => builtin(name)[key] }), { __esModule: { value: false } })
  const loaded = new Map()

  function load (path) {
    if (!Object.hasOwn(modules, path)) return costly.test(path) ? onFirstUse(path) : builtin(path)
    if (!loaded.has(path)) {
      const { paths, code } = JSON.parse(modules[path].toString().slice('() => { //'.length, -1))
      const module = { exports: {} }
      loaded.set(path, module)
      const parameters = ['module', 'exports', 'require', ...Object.keys(helpers)]
      const run = builtin('node:vm').compileFunction(code, parameters, { filename: path })
      run.call(module.exports, module, module.exports, (name) => load(paths[name] ?? name), ...Object.values(helpers))
    }
    return loaded.get(path).exports
  }
  load(entry)
}

/** Returns the modules that the entry can reach, with their imports. */
async function findModules () {
  function setup ({ onResolve, onLoad }) {
    onResolve({ filter: packageModules }, () => ({ path: resolve('cli/commands/node/needs-package.ts') }))
    onLoad({ filter: /\.ts$/ }, ({ path }) => ({ loader: 'ts', contents: sourceOf(path) }))
  }
  const plugins = [{ name: 'commands', setup }]
  const options = { bundle: true, platform: 'node', preserveSymlinks: true, metafile: true, write: false }
  const { metafile } = await build({ ...options, format: 'esm', entryPoints: [entry], plugins })
  return metafile.inputs
}

/** The loader provides `require`. */
function sourceOf (path) {
  return readFileSync(path, 'utf8')
    .replace(/^#!.*/, '')
    .replace('const require = createRequire(import.meta.url)', '')
}

async function compile (path) {
  const { code } = await transform(sourceOf(path), {
    sourcefile: path,
    loader: { '.ts': 'ts', '.json': 'json' }[extname(path)] ?? 'js',
    banner: inputs[path].format === 'esm' ? '"use strict";' : '',
    ...compileOptions,
  })
  const rest = code.replace(exportHelpers, '')
  // Other generated code, such as that for class fields, can call the inner helpers too.
  return /\b__(defProp|getOwnProp|hasOwnProp|copyProps)/.test(rest) ? code : rest
}

function escapeCharacter (character) {
  return `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`
}
