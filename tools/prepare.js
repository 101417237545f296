/*
 * npm runs this file before it packs the project, installs it from Git or links it. The file turns a fresh clone into a
 * complete package. See docs/decisions/0084-the-package-builds-itself.md.
 */
import { execSync } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync, realpathSync, rmSync, unlinkSync } from 'node:fs'
import { basename, join } from 'node:path'

const { env } = process
const project = realpathSync('.')
const isGlobal = env.npm_config_global === 'true' || env.npm_config_location === 'global'

// npm also runs this file after `npm ci` in a checkout. That command needs no build, and may have omitted the compiler.
const isCheckoutInstall = ['ci', 'install'].includes(env.npm_command) && !isGlobal && realpathSync(env.npm_config_local_prefix) === project

if (!isCheckoutInstall) {
  if (!existsSync('node_modules/@typescript/native')) installCompiler()
  await import('./build.js')
  removeBareBinaries()
  if (isGlobal) removeLinkToTemporaryClone()
}

function installCompiler () {
  process.stderr.write('Installing the build tools of Changewell. This takes a minute or two.\n')
  // The options override those of the calling npm, which passes them on in the environment.
  const options = '--global=false --location=project --dry-run=false --include=dev --include=optional --ignore-scripts'
  // Standard output is reserved for the result of `npm pack`.
  execSync(`npm ci ${options}`, { stdio: ['ignore', process.stderr, process.stderr] })
}

/** Two thirds of rocksdb-native are binaries for the Bare runtime, which Node.js never loads. */
function removeBareBinaries () {
  const prebuilds = 'node_modules/rocksdb-native/prebuilds'
  for (const name of readdirSync(prebuilds, { recursive: true })) {
    if (name.endsWith('.bare')) rmSync(join(prebuilds, name))
  }
}

/**
 * `npm install --global git+…` starts a second npm in a temporary clone. That process inherits `--global`, so it
 * replaces the target directory with a link to the clone (https://github.com/npm/cli/issues/8440). The first npm would
 * unpack the package through this link, and then delete the clone.
 */
function removeLinkToTemporaryClone () {
  const isSecondNpm = env._PACOTE_NO_PREPARE_ !== undefined
  if (isSecondNpm || !basename(project).startsWith('git-clone')) return
  const target = join(env.npm_config_global_prefix, process.platform === 'win32' ? '' : 'lib', 'node_modules/changewell')
  if (!existsSync(target) || realpathSync(target) !== project) return
  unlinkSync(target)
  mkdirSync(target)
}
