import { accessSync, constants, existsSync, readdirSync, readFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { ExplainedError } from '../../lib/explained-error.ts'

export interface Options {
  version: string
  /** An https URL without a slash at its end. */
  repository: string
  image: string | undefined
  /** An absolute path. */
  out: string
}

export const usage = `Usage: npm run release -- VERSION --repository URL [--image NAME] [--out FOLDER]

Builds all packages from the files that Git tracks, and then sets the version in the checkout. Publishes nothing.

  VERSION           Three numbers, such as 1.2.3. CHANGELOG.md needs a section for it.
  --repository URL  Public address of the Git repository, such as https://git.example.com/changewell.git
  --image NAME      Default image of the chart, without a tag, such as registry.example.com/changewell
  --out FOLDER      New or empty folder for the packages (default: artifacts)
`

/** npm, pip, Maven, Helm and Go spell prereleases in different ways, so only plain versions are accepted. */
const versionPattern = /^(0|[1-9]\d{0,8})(\.(0|[1-9]\d{0,8})){2}$/

/** The address becomes the path of a Go module, which can have no user, port or query. */
const repositoryPattern = /^https:\/\/[a-z\d][a-z\d-]*(\.[a-z\d-]+)+(\/\w([\w.-]*[\w-])?)+$/

const imagePattern = /^[a-z\d][a-z\d.-]*(:\d+(?=\/))?(\/[a-z\d][a-z\d._-]*)*$/

/**
 * Returns null for `--help`.
 *
 * @throws ExplainedError if the arguments are invalid, or do not fit the checkout
 */
export function readOptions (args: string[], checkout: string): Options | null {
  const { values: { help, image, ...values }, positionals } = parse(args)
  if (help === true) return null
  const [version = ''] = positionals
  if (positionals.length !== 1 || !versionPattern.test(version)) refuse('name one version with three numbers, such as 1.2.3.')
  const read = (path: string): string => readFileSync(join(checkout, path), 'utf8')
  const current: string = JSON.parse(read('package.json')).version
  if (version.localeCompare(current, 'en', { numeric: true }) < 0) {
    refuse(`${version} is older than the version of the checkout. Name ${current} or a later version.`)
  }
  if (!read('CHANGELOG.md').includes(`\n## [${version}] - `)) {
    refuse(`CHANGELOG.md does not describe ${version}. Add the section "## [${version}] - Unreleased".`)
  }
  const repository = values.repository?.replace(/\/$/, '') ?? ''
  if (!repositoryPattern.test(repository)) {
    refuse('--repository needs the public address of the Git repository, such as https://git.example.com/changewell.git. ' +
      'Write the host in lower case, and omit a user, a port and a query.')
  }
  if (image !== undefined && !imagePattern.test(image)) {
    refuse('--image needs a name in lower case and without a tag, such as registry.example.com/changewell.')
  }
  // npm runs the script in the root of the checkout, and passes the folder of its caller in INIT_CWD.
  const out = values.out === undefined ? join(checkout, 'artifacts') : resolve(process.env.INIT_CWD ?? '', values.out)
  if (!isFree(out)) refuse(`${out} is not empty, or cannot be written. Name another folder with --out.`)
  return { version, repository, image, out }
}

function parse (args: string[]) {
  const text = { type: 'string' } as const
  const options = { repository: text, image: text, out: text, help: { type: 'boolean' } } as const
  try {
    return parseArgs({ args, options, allowPositionals: true })
  } catch (error) {
    refuse((error as Error).message)
  }
}

function isFree (folder: string): boolean {
  let existing = folder
  while (!existsSync(existing)) existing = dirname(existing)
  try {
    accessSync(existing, constants.W_OK)
    // This also fails for a file.
    return readdirSync(existing).length === 0 || existing !== folder
  } catch {
    return false
  }
}

function refuse (message: string): never {
  throw new ExplainedError(`${message}\nFor help, run: npm run release -- --help`, 2)
}
