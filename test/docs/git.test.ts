import { cpSync, existsSync, mkdirSync, renameSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { parse } from 'yaml'
import { start, type CommandResult } from '../app/command.ts'
import { tokenOf } from '../auth/files.ts'
import { admin, startJwtNode } from '../auth/jwt/node.ts'
import { program } from '../support/build.ts'
import { startIssuer } from '../support/issuer.ts'
import { matches } from '../support/matches.ts'
import { keysPath } from '../support/node.ts'
import { project } from '../support/project.ts'
import { tempDir } from '../support/temp-dir.ts'
import { withFiles } from '../tree/folders.ts'
import { codeOf } from './code.ts'

const page = 'docs/start/git.md'
const starter = join(project, 'deploy/starter')

test('the workflow plans a pull request, applies a merge and finds drift', async (t) => {
  const [{ node }, github] = await Promise.all([startJwtNode(t), startIssuer(t)])
  const cwd = tempDir(t)
  const functions = `changewell () { "${process.execPath}" "${program()}" "$@"; }
    gh () { cat "$5"; }`
  const shell = (script: string, token: string): Promise<CommandResult> => (
    start(t, [`${functions}\n${script}`], { CHANGEWELL_URL: node.url, CHANGEWELL_TOKEN: token }, { program: ['sh', '-ec'], cwd }).ended)
  const setup = (await codeOf(page, 'sh')).replace('https://token.actions.githubusercontent.com', github.url)
  if (setup.includes('https:')) throw new Error('the page has an issuer that this test does not replace')
  matches(t, await shell(`${setup}changewell export acme config --tree`, tokenOf('root')), { code: 0, stderr: '' })
  const workflow = parse(readFileSync(join(starter, '.github/workflows/config.yaml'), 'utf8'))
  const steps: Array<{ if?: string, run: string }> = workflow.jobs.config.steps
  const job = async (event: string, subject = 'ref:refs/heads/main'): Promise<CommandResult> => shell(
    steps.find((step) => step.if === `github.event_name == '${event}'`)!.run,
    await github.sign({ sub: `repo:acme@17/config@42:${subject}`, repository_id: '42' }))

  withFiles(join(cwd, 'config'), {
    '_tenant.yaml': 'tenant: acme\nshared: [settings]\nschemas: {settings: {a: {type: integer}}}',
    'settings.yaml': 'a: 2',
    'staging/settings.yaml': 'b: 3',
  })
  const commit = (await shell(`git init -q; git add config; git -c user.name=Ann -c user.email=ann@example.com commit -qm 'Add staging'
    git rev-parse HEAD`, '')).stdout.trim()
  matches(t, await job('pull_request', 'pull_request'), {
    code: 0, stdout: /~ acme\/settings\/a\n {4}1 → 2\n.*reaches 1 tenant: acme\/staging\n.*Not checked, .*hooks/s,
  })
  matches(t, await job('push', 'pull_request'), { code: 1, stderr: /write/ })
  matches(t, await job('push'), { code: 0, stdout: /Applied 6 changes/, stderr: /No live consumer/ })
  matches(t, (await node.get('/changes?since=3', admin)).body.changes.at(-1), { message: 'Add staging', commit, author: /^github:repo:acme/ })
  matches(t, await job('schedule'), { code: 0 })
  await node.put(`${keysPath}/c`, { data: 1 }, admin)
  matches(t, await job('schedule'), { code: 1, stdout: /acme\/settings\/c/ })
})

test('the script of the starter refuses a bad or taken name, and adds nothing', async (t) => {
  const cwd = tempDir(t)
  cpSync(starter, cwd, { recursive: true })
  mkdirSync(join(cwd, 'config/production/refunds'))
  const add = (...names: string[]): Promise<CommandResult> => start(t, names, {}, { program: ['sh', 'add-service.sh'], cwd }).ended
  matches(t, await add(), { code: 1, stderr: /the name of one service/ })
  matches(t, await add('eu/refunds'), { code: 1, stderr: /lower-case letters/ })
  matches(t, await add('refunds'), { code: 1, stderr: /config\/production\/refunds already exists/ })
  t.equal(existsSync(join(cwd, 'config/dev/refunds')), false)
  renameSync(join(cwd, 'config/staging'), join(cwd, 'config/qa'))
  matches(t, await add('mail'), { code: 1, stderr: /config\/staging does not exist/ })
  t.equal(existsSync(join(cwd, 'config/dev/mail')), false)
})
