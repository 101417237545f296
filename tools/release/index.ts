/* Entry point of `npm run release`. The checkout changes only after all artifacts have been built. */
import { spawn, spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { ExplainedError } from '../../lib/explained-error.ts'
import { addAddress } from './add-address.ts'
import { buildArtifacts } from './build-artifacts.ts'
import { readOptions, usage, type Options } from './options.ts'
import { trackedFiles } from './run.ts'
import { versionChanges } from './version-changes.ts'

const checkout = process.cwd()

/** Each command succeeds if its tool is installed. */
const tools = ['git --version', 'npm --version', 'python3 -m pip --version', 'mvn --version', 'helm version']

try {
  const options = readOptions(process.argv.slice(2), checkout)
  if (options === null) process.stdout.write(usage)
  else release(options)
} catch (error) {
  if (!(error instanceof ExplainedError)) throw error
  process.stderr.write(`release: ${error.message}\n`)
  process.exitCode = error.exitCode
}

function release (options: Options): void {
  const failing = tools.filter((command) => spawnSync(command, { shell: true }).status !== 0)
  if (failing.length > 0) throw new ExplainedError(`cannot run: ${failing.join(', ')}. Install these tools, or add them to PATH.`)
  const changes = versionChanges(checkout, options.version)
  const changelog = readFileSync(join(checkout, 'CHANGELOG.md'), 'utf8')
  const heading = `## [${options.version}] - `
  const dated = changelog.replace(`${heading}Unreleased`, heading + new Date().toISOString().slice(0, 10))
  if (dated !== changelog) changes.set('CHANGELOG.md', dated)

  const temporary = mkdtempSync(join(tmpdir(), 'changewell-release-'))
  // Ctrl-C skips `finally`, and a handler cannot run during the builds. The input of this shell ends with this process.
  const cleaner = spawn('/bin/sh', ['-c', 'read line; sleep 1; rm -rf "$0"', temporary], { detached: true, stdio: ['pipe', 'ignore', 'ignore'] })
  try {
    const [source, artifacts] = [join(temporary, 'source'), join(temporary, 'artifacts')]
    for (const path of trackedFiles(checkout)) cpSync(join(checkout, path), join(source, path))
    for (const [path, text] of changes) writeFileSync(join(source, path), text)
    addAddress(source, options)
    mkdirSync(artifacts)
    buildArtifacts(source, artifacts, options)
    writeChecksums(artifacts)
    cpSync(artifacts, options.out, { recursive: true })
  } finally {
    cleaner.kill()
    rmSync(temporary, { recursive: true, force: true })
  }
  for (const [path, text] of changes) writeFileSync(join(checkout, path), text)
  for (const name of readdirSync(options.out)) process.stdout.write(`${join(options.out, name)}\n`)
  if (changes.size > 0) process.stderr.write(`Updated for ${options.version}, and not yet committed: ${[...changes.keys()].join(', ')}\n`)
}

/** Writes the file for `sha256sum --check`. */
function writeChecksums (folder: string): void {
  const lines = readdirSync(folder).sort().map((name) => (
    `${createHash('sha256').update(readFileSync(join(folder, name))).digest('hex')}  ${name}\n`))
  writeFileSync(join(folder, 'SHA256SUMS'), lines.join(''))
}
