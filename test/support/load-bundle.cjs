/*
 * Loads a bundle of the program for tests. The first process that runs a command saves the bytecode that V8 has compiled,
 * and later processes reuse it. Node.js 20 has no such cache of its own.
 */
const { existsSync, readFileSync, renameSync, statSync, writeFileSync } = require('node:fs')
const { basename, join } = require('node:path')
const { cachedDataVersionTag } = require('node:v8')
const vm = require('node:vm')

/** Tests end most nodes with a signal. By this time, a node has usually started. */
const saveAfterMs = 5000

const loaded = new Map()
/** Scripts by the path of their missing or unusable cache. */
const unsaved = new Map()

/** Returns the exports of a CommonJS bundle in this folder. */
function loadBundle (name) {
  const path = join(__dirname, name)
  // Only the loader of Node.js records the source maps for the coverage report.
  if (process.env.NODE_V8_COVERAGE !== undefined) return require(path)
  if (!loaded.has(path)) loaded.set(path, run(path))
  return loaded.get(path)
}

function run (path) {
  const command = /^[a-z]*/.exec(process.argv[2] ?? '')[0].slice(0, 20)
  const module = { exports: {} }
  const bundle = compile(readFileSync(path, 'latin1'), path, `${cachesOf(path)}-${command}`)
  bundle(module, module.exports, requireModule, __dirname, importModule)
  return module.exports
}

/** Runs changewell.mjs, which compiles each of its modules on first use. */
function runCommand () {
  const path = join(__dirname, '../changewell.mjs')
  const caches = cachesOf(path)
  vm.compileFunction = (code, parameters, { filename }) => {
    return compile(`(function (${parameters}) {${code}\n})`, filename, `${caches}-${encodeURIComponent(filename)}`)
  }
  const code = readFileSync(path, 'latin1').replace(/^#!.*/, '')
  compile(`(function () { 'use strict'; ${code}\n})`, path, caches)()
}

/** Returns the start of the paths of all caches for a file. V8 compares only the length of the source with that of the cache. */
function cachesOf (path) {
  const snapshot = basename(process.execArgv.find((option) => option.startsWith('--snapshot-blob=')) ?? '')
  return join(__dirname, `${basename(path)}-${statSync(path).mtimeMs}-${cachedDataVersionTag()}${snapshot}`)
}

/** Returns the value of a function expression. */
function compile (source, filename, cacheName) {
  const cache = `${cacheName}.cache`
  const cachedData = existsSync(cache) ? readFileSync(cache) : undefined
  const script = new vm.Script(source, { filename, cachedData })
  if (cachedData === undefined || script.cachedDataRejected) {
    if (unsaved.size === 0) scheduleSave()
    unsaved.set(cache, script)
  }
  return script.runInThisContext()
}

function scheduleSave () {
  const saveAll = () => {
    for (const [cache, script] of unsaved) save(script, cache)
    unsaved.clear()
  }
  process.once('exit', (code) => { if (code === 0) saveAll() })
  setTimeout(saveAll, saveAfterMs).unref()
}

function requireModule (name) {
  return require(builtName(name))
}

/** Replaces `import()`, which a cached script cannot use. */
async function importModule (name) {
  return await import(builtName(name))
}

function builtName (name) {
  return name.endsWith('/lib/kubernetes-client.ts') ? '../lib/kubernetes-client.js' : name
}

function save (script, cache) {
  try {
    writeFileSync(`${cache}.${process.pid}`, script.createCachedData())
    renameSync(`${cache}.${process.pid}`, cache)
  } catch {
    // Some tests limit what the process may write.
  }
}

module.exports = { loadBundle, runCommand }
