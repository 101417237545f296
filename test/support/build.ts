import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import {
  copyFileSync, cpSync, existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, statSync, utimesSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { buildSync, type BuildOptions } from 'esbuild'
import { hasOnlyStore } from './features.ts'
import { project } from './project.ts'

/** This directory is in the project, because Node.js looks for packages in the parent directories of the program. */
const builds = join(project, '.cache/built')
const loader = 'test/support/load-bundle.cjs'
const dayMs = 24 * 3600 * 1000

/** True with `npm run test:coverage`, which needs a build with source maps. */
export const isMeasured = process.env.NODE_V8_COVERAGE !== undefined

let built: string | null = null

/**
 * Returns the path of a bundled build of the program, whose nodes start faster than the published ones. Like the
 * installed command, it runs most commands from changewell.mjs. `test/app/package.test.ts` runs the published program.
 */
export function program (): string {
  built ??= hasOnlyStore() ? programWithoutFeatures() : join(buildOnce(programFiles(), compile), 'app/main.cjs')
  return built
}

function programWithoutFeatures (): string {
  const file = 'app/server.ts'
  return programWith(file, readFileSync(join(project, file), 'utf8').replace('features = allFeatures', 'features = []'))
}

/** Like `program`, but nodes run with another text in one source file. */
export function programWith (file: string, text: string): string {
  const files = programFiles()
  return join(buildOnce(files, (directory) => {
    const source = join(directory, 'source')
    for (const path of files) cpSync(join(project, path), join(source, path))
    writeFileSync(join(source, file), text)
    compile(directory, source)
  }, file + text), 'app/main.cjs')
}

/**
 * Compiles files of the project into a directory and returns its path. All test files share one build until a file
 * changes.
 *
 * @param variant distinguishes builds of the same files
 */
export function buildOnce (files: readonly string[], compile: (directory: string) => void, variant = ''): string {
  const directory = join(builds, digest(files, variant))
  if (existsSync(directory)) {
    const now = new Date()
    utimesSync(directory, now, now)
    return directory
  }
  const unfinished = `${directory}.${process.pid}`
  mkdirSync(unfinished, { recursive: true })
  compile(unfinished)
  try {
    renameSync(unfinished, directory)
  } catch (error) {
    // Another test file has created the same build in the meantime.
    rmSync(unfinished, { recursive: true, force: true })
    if (!existsSync(directory)) throw error
  }
  removeOldBuilds()
  return directory
}

/** Returns the sorted paths of all files in a folder of the project and in its subfolders. */
export function filesIn (folder: string): string[] {
  return readdirSync(join(project, folder), { recursive: true, encoding: 'utf8' })
    .map((name) => join(folder, name))
    .filter((path) => statSync(join(project, path)).isFile())
    .sort()
}

export const bundleOptions = { bundle: true, format: 'esm', platform: 'node', target: 'node20' } as const

/** Packages with native code, or with files that they read at run time. */
const separatePackages = ['rocksdb-native', '@node-rs/*', '@fastify/swagger-ui']

/** The tests use the same bundle of this module as the published program. */
const kubernetes = 'lib/kubernetes-client.ts'

/**
 * Code at the start of each file. `moduleUrl` replaces `import.meta.url` in all modules. CommonJS packages need
 * `require` for the modules of Node.js.
 */
const preludes = {
  cjs: `'use strict'
const moduleUrl = require('node:url').pathToFileURL(__dirname + '/program.cjs').href;`,
  esm: `import { createRequire as requireFrom } from 'node:module'
const moduleUrl = import.meta['url']
const require = requireFrom(moduleUrl);`,
}

function compile (directory: string, source = project): void {
  const bundle = (format: 'cjs' | 'esm', options: BuildOptions): unknown => buildSync({
    absWorkingDir: project,
    ...bundleOptions,
    format,
    external: separatePackages,
    define: { 'import.meta.url': 'moduleUrl' },
    banner: { js: preludes[format] },
    ...isMeasured && { sourcemap: 'linked', packages: 'external', treeShaking: false },
    logLevel: 'warning',
    ...options,
  })
  /** Creates a file for `loadBundle`. */
  const cachedBundle = (name: string, options: BuildOptions): void => {
    const outfile = join(directory, 'app', name)
    bundle('cjs', { ...options, outfile })
    if (isMeasured) return
    const code = readFileSync(outfile, 'utf8')
      .replace(/\bimport\(/g, 'importModule(')
      // ASCII needs no decoding and half of the memory.
      .replace(/[\u0080-\uffff]/g, (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`)
    writeFileSync(outfile, `(function (module, exports, require, __dirname, importModule) {${code}\n})`)
  }
  bundle('esm', { entryPoints: ['discovery/contract.ts', 'plugins/features/schemas/worker.ts'], outbase: project, outdir: directory })
  cachedBundle('program.cjs', {
    stdin: {
      contents: "export const main = () => import('./main.ts'), loadServer = () => import('./server.ts')",
      resolveDir: join(source, 'app'),
    },
    external: isMeasured ? separatePackages : [...separatePackages, `*/${kubernetes}`],
  })
  execFileSync(process.execPath, ['tools/build-kubernetes-client.js', directory], { cwd: project })
  copyFileSync(join(project, loader), join(directory, 'app/load-bundle.cjs'))
  execFileSync(process.execPath, ['tools/build-command.js', join(directory, 'changewell.mjs')], { cwd: project })
  // changewell.mjs has no source maps for the coverage report.
  const contents = `import { usesPackage } from './uses-package.ts'
    if (${isMeasured} || usesPackage(process.argv.slice(2))) require('./load-bundle.cjs').loadBundle('program.cjs').main()
    else require('./load-bundle.cjs').runCommand()`
  bundle('cjs', {
    stdin: { contents, resolveDir: join(source, 'app') },
    external: ['*/load-bundle.cjs'],
    outfile: join(directory, 'app/main.cjs'),
    sourcemap: false,
  })
}

function programFiles (): string[] {
  const { folders, files } = JSON.parse(readFileSync(join(project, 'tools/build-inputs.json'), 'utf8'))
  return ['test/support/build.ts', loader, ...files, ...folders.flatMap(filesIn)]
}

function digest (files: readonly string[], variant: string): string {
  const hash = createHash('sha256').update(`${isMeasured}${variant}`)
  for (const path of files) hash.update(`${path}\0`).update(readFileSync(join(project, path))).update('\0')
  return hash.digest('hex').slice(0, 16)
}

function removeOldBuilds (): void {
  for (const name of readdirSync(builds)) {
    const path = join(builds, name)
    // Another test file may rename its build at the same time.
    const createdAt = statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? Infinity
    if (Date.now() - createdAt > dayMs) rmSync(path, { recursive: true, force: true })
  }
}
