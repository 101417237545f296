/*
 * Loads a bundle of the program for tests. The first process that runs a command saves the bytecode that V8 has compiled,
 * and later processes reuse it. Node.js 20 has no such cache of its own.
 */
const { existsSync, readFileSync, renameSync, statSync, writeFileSync } = require('node:fs')
const { join } = require('node:path')
const { cachedDataVersionTag } = require('node:v8')
const { Script } = require('node:vm')

/** Tests end most nodes with a signal. By this time, a node has usually started. */
const saveAfterMs = 5000

const loaded = new Map()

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
  // V8 compares only the length of the source with that of the cache.
  const cache = `${path}-${statSync(path).mtimeMs}-${cachedDataVersionTag()}-${command}.cache`
  const cachedData = existsSync(cache) ? readFileSync(cache) : undefined
  const script = new Script(readFileSync(path, 'latin1'), { filename: path, cachedData })
  if (cachedData === undefined) {
    process.once('exit', (code) => { if (code === 0) save(script, cache) })
    setTimeout(save, saveAfterMs, script, cache).unref()
  }
  const module = { exports: {} }
  script.runInThisContext()(module, module.exports, require, __dirname, importModule)
  return module.exports
}

/** Replaces `import()`, which a cached script cannot use. */
async function importModule (name) {
  return name === '@kubernetes/client-node' ? loadBundle('kubernetes.cjs') : await import(name)
}

function save (script, cache) {
  if (existsSync(cache)) return
  try {
    writeFileSync(`${cache}.${process.pid}`, script.createCachedData())
    renameSync(`${cache}.${process.pid}`, cache)
  } catch {
    // Some tests limit what the process may write.
  }
}

module.exports = { loadBundle }
