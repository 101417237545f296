/*
 * Compiles the program to `dist`, unless `dist` is already the build of the current sources. The check compares the
 * contents of the files, because a changed file can have an old modification time.
 */
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { buildSync } from 'esbuild'
import { buildConsole } from '../console/build.js'

/** This file contains the hash of the sources. It exists only after a complete build, because it is written last. */
const record = 'dist/.sources'

const hash = createHash('sha256')
const { include } = JSON.parse(readFileSync('tsconfig.build.json', 'utf8'))
const sources = include.flatMap((folder) => readdirSync(folder, { recursive: true }).map((name) => join(folder, name)))
const settings = ['tsconfig.json', 'tsconfig.build.json', 'package-lock.json', 'tools/build-command.js']
for (const path of [...settings, ...sources.sort()]) {
  if (statSync(path).isFile()) hash.update(`${path}\0`).update(readFileSync(path)).update('\0')
}
const digest = hash.digest('hex')

if (!existsSync(record) || readFileSync(record, 'utf8') !== digest) {
  process.stderr.write('Compiling Changewell. This takes a few seconds.\n')
  // Otherwise, the output of a deleted source file would remain.
  rmSync('dist', { recursive: true, force: true })
  try {
    execFileSync(process.execPath, ['node_modules/@typescript/native/bin/tsc', '-p', 'tsconfig.build.json'], { stdio: 'inherit' })
    bundleTypeBox()
    execFileSync(process.execPath, ['tools/build-command.js', 'dist/changewell.mjs'], { stdio: 'inherit' })
    writeFileSync(record, digest)
  } catch {
    // The compiler has already printed its errors.
    process.exit(1)
  }
}
// This takes only a tenth of a second.
await buildConsole('dist/browser')

/** Loading the 370 modules of TypeBox one by one would delay each start of a node. */
function bundleTypeBox () {
  buildSync({
    entryPoints: ['lib/schema-type.ts'],
    outdir: 'dist/lib',
    bundle: true,
    format: 'esm',
    banner: { js: `/*\n${readFileSync('node_modules/typebox/license', 'utf8')}\n*/` },
  })
  rmSync('dist/lib/schema-type.js.map')
}
