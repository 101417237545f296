/*
 * Loads a bundle of the tests with the bytecode that earlier test files of this run have compiled. Node.js 20 has no
 * such cache of its own.
 */
const { existsSync, readFileSync, renameSync, writeFileSync } = require('node:fs')
const { createRequire } = require('node:module')
const { Script } = require('node:vm')

/** Replaces `import()`, which a cached script cannot use. */
globalThis.importModule = (name) => import(name)

/**
 * Returns the exports of a CommonJS file that contains only ASCII.
 *
 * @param {string} path
 * @param {boolean} extendsCache whether this process adds the functions that it has called to the cache
 */
module.exports = function loadScript (path, extendsCache) {
  // Only the loader of Node.js records the source maps for the coverage report.
  if (process.env.NODE_V8_COVERAGE !== undefined) return require(path)
  const cache = `${path}.cache`
  const cachedData = existsSync(cache) ? readFileSync(cache) : undefined
  const source = `(function (module, require) {${readFileSync(path, 'latin1')}\n})`
  const script = new Script(source, { filename: path, cachedData })
  if (extendsCache) {
    process.once('exit', () => {
      writeFileSync(`${cache}.${process.pid}`, script.createCachedData())
      renameSync(`${cache}.${process.pid}`, cache)
    })
  }
  const loaded = { exports: {} }
  script.runInThisContext()(loaded, createRequire(path))
  return loaded.exports
}
