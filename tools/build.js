/*
 * Compiles the program to `dist`, unless `dist` is already the build of the current sources. The check compares the
 * contents of the files, because a changed file can have an old modification time.
 */
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { buildConsole } from '../console/build.js'

/** This file contains the hash of the sources. It exists only after a complete build, because it is written last. */
const record = 'dist/.sources'

const hash = createHash('sha256')
const { folders, files } = JSON.parse(readFileSync('tools/build-inputs.json', 'utf8'))
const sources = folders.flatMap((folder) => readdirSync(folder, { recursive: true }).map((name) => join(folder, name)))
for (const path of [...files, ...sources.sort()]) {
  if (statSync(path).isFile()) hash.update(`${path}\0`).update(readFileSync(path)).update('\0')
}
const digest = hash.digest('hex')

if (!existsSync(record) || readFileSync(record, 'utf8') !== digest) {
  process.stderr.write('Compiling Changewell. This takes a few seconds.\n')
  // Otherwise, the output of a deleted source file would remain.
  rmSync('dist', { recursive: true, force: true })
  try {
    const run = (...args) => execFileSync(process.execPath, args, { stdio: 'inherit' })
    // Only the declarations of the exports.
    run('node_modules/@typescript/native/bin/tsc', '-p', 'tsconfig.build.json')
    run('tools/build-program.js', 'dist')
    run('tools/build-kubernetes-client.js', 'dist')
    run('tools/build-command.js', 'dist/changewell.mjs')
    writeFileSync(record, digest)
  } catch {
    // The compiler has already printed its errors.
    process.exit(1)
  }
}
// This takes only a tenth of a second.
await buildConsole('dist/browser')
