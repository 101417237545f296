import { cpSync, existsSync, mkdirSync, renameSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { runInNewContext } from 'node:vm'
import { test, type Test } from 'tap'
import { parse } from 'yaml'
import { start, type CommandResult } from '../app/command.ts'
import { tokenOf } from '../auth/files.ts'
import { admin, startJwtNode } from '../auth/jwt/node.ts'
import { program } from '../support/build.ts'
import { serveActionsTokens, startIssuer } from '../support/issuer.ts'
import { containing, matches } from '../support/matches.ts'
import { keysPath, type TestNode } from '../support/node.ts'
import { project } from '../support/project.ts'
import { tempDir } from '../support/temp-dir.ts'
import { withFiles } from '../tree/folders.ts'
import { blocksOf } from './code.ts'

const page = 'docs/start/git.md'
const starter = join(project, 'deploy/starter')

const functions = `changewell () { "${process.execPath}" "${program()}" "$@"; }
  git () { command git -c user.name=Ann -c user.email=ann@example.com "$@"; }
  gh () { cat "$5"; }`

type Variables = Record<string, string>
type Shell = (script: string, variables?: Variables) => Promise<CommandResult>

/** Starts a node with the rules of the page for one issuer, and exports its tenant to a new folder. */
async function setUp (t: Test, issuerUrl: string) {
  const [{ node }, issuer] = await Promise.all([startJwtNode(t), startIssuer(t)])
  const cwd = tempDir(t)
  const shell: Shell = (script, variables) => (
    start(t, [`${functions}\n${script}`], { CHANGEWELL_URL: node.url, ...variables }, { program: ['sh', '-ec'], cwd }).ended)
  const setup = (await blocksOf(page, 'sh')).find((block) => block.includes(issuerUrl))!.replace(issuerUrl, issuer.url)
  if (setup.includes('https:')) throw new Error('the page has an issuer that this test does not replace')
  const result = await shell(`${setup}changewell export acme config --tree`, { CHANGEWELL_TOKEN: tokenOf('root') })
  matches(t, result, { code: 0, stderr: '' })
  return { node, issuer, cwd, shell }
}

/** Changes two keys in the cluster and in Git, and lets the folder win with the words that the job prints. */
async function checkOverwrite (
  t: Test, node: TestNode, shell: Shell, apply: (overwrite: string) => Promise<CommandResult>
): Promise<void> {
  const paths = ['a', "it's $(a) *"].map((key) => `${keysPath}/${encodeURIComponent(key)}`)
  for (const path of paths) await node.put(path, { data: 7 }, admin)
  await shell('echo "$FILE" > config/settings.yaml; git commit -qam Raise', { FILE: 'a: 8\n"it\'s $(a) *": 8' })
  const conflict = await apply('')
  matches(t, conflict, { code: 1, stderr: /add: --overwrite \S+ --overwrite / })
  for (const word of ['--force', '*', '$(exit)', ';exit']) {
    matches(t, await apply(`acme/settings/a ${word}`), { code: 2, stderr: containing(`--overwrite ${word} is not in acme`) }, word)
  }
  matches(t, await apply(/add: (.*)/.exec(conflict.stderr)![1]!), { code: 0, stdout: /Applied 2 changes/ })
  for (const path of paths) t.equal((await node.get(path, admin)).body.data, 8)
}

test('the workflow plans a pull request, applies a merge, finds drift and overwrites', async (t) => {
  const { node, issuer, cwd, shell } = await setUp(t, 'https://token.actions.githubusercontent.com')
  const workflow = parse(readFileSync(join(starter, '.github/workflows/config.yaml'), 'utf8'))
  const steps: Array<{ if?: string, run?: string }> = workflow.jobs.config.steps
  const job = (event: string, subject = 'ref:refs/heads/main', OVERWRITE = ''): Promise<CommandResult> => {
    const github = { event_name: event, ref: subject.replace('ref:', '') }
    const script = steps.filter((step) => runInNewContext(step.if ?? 'true', { github })).map(({ run = '' }) => run).join('\n')
    const variables = serveActionsTokens(issuer, () => ({ sub: `repo:acme@17/config@42:${subject}`, repository_id: '42' }))
    return shell(script, { ...variables, RUNNER_TEMP: tempDir(t), OVERWRITE })
  }

  withFiles(join(cwd, 'config'), {
    '_tenant.yaml': 'tenant: acme\nshared: [settings]\nschemas: {settings: {a: {type: integer}}}',
    'settings.yaml': 'a: 2',
    'staging/settings.yaml': 'b: 3',
  })
  const commit = (await shell('git init -q; git add config; git commit -qm "Add staging"; git rev-parse HEAD')).stdout.trim()
  matches(t, await job('pull_request', 'pull_request'), {
    code: 0, stdout: /~ acme\/settings\/a\n {4}1 → 2\n.*reaches 1 tenant: acme\/staging\n.*Not checked, .*hooks/s,
  })
  matches(t, await job('push', 'pull_request'), { code: 1, stderr: /write/ })
  matches(t, await job('push'), { code: 0, stdout: /Applied 6 changes/, stderr: /No live consumer/ })
  matches(t, (await node.get('/changes?since=3', admin)).body.changes.at(-1), { message: 'Add staging', commit, author: /^github:repo:acme/ })
  matches(t, await job('schedule'), { code: 0 })
  await node.put(`${keysPath}/c`, { data: 1 }, admin)
  matches(t, await job('schedule'), { code: 1, stdout: /acme\/settings\/c/ })
  matches(t, await job('workflow_dispatch', 'ref:refs/heads/other'), { code: 1, stderr: /on the branch main/ })
  await checkOverwrite(t, node, shell, (overwrite) => job('workflow_dispatch', undefined, overwrite))
  await node.put('/tenants/acme%2Fstaging/freeze', { reason: 'Incident 212' }, admin)
  await shell("echo 'b: 4' > config/staging/settings.yaml; echo 'd: 1' > config/web.yaml; git add config; git commit -qm Both")
  matches(t, await job('push'), { code: 1, stdout: /\+ acme\/web\/d/, stderr: /acme\/staging: .*Incident 212/ })
  await shell("echo 'd: 2' > config/web.yaml; git commit -qam Other")
  matches(t, await job('pull_request', 'pull_request'), { code: 0, stdout: /Left for a later job/ })
})

test('the pipeline for GitLab plans the result of a merge, applies, finds drift and overwrites', async (t) => {
  const { node, issuer, cwd, shell } = await setUp(t, 'https://gitlab.example.com')
  const comments: string[] = []
  issuer.respond = async (request, response) => {
    const isValid = request.url === '/api/v4/projects/42/merge_requests/7/notes' && request.headers['private-token'] === 'secret'
    if (isValid) comments.push(new URLSearchParams(await text(request)).get('body')!)
    response.writeHead(isValid ? 201 : 401).end('{}')
  }
  const pipeline = parse(readFileSync(join(starter, '.gitlab-ci.yml'), 'utf8'))
  /** Runs the jobs whose rule matches, in a shallow clone without a branch and without the name of an author. */
  async function job (source: string, branch = 'main', others: Variables = {}): Promise<CommandResult> {
    const isRequest = source === 'merge_request_event'
    const { aud } = pipeline['.changewell'].id_tokens.CHANGEWELL_TOKEN
    const variables: Variables = {
      CHANGEWELL_TOKEN: await issuer.sign({ aud, sub: `project_path:acme/config:ref_type:branch:ref:${branch}`, project_id: '42' }),
      CI_API_V4_URL: `${issuer.url}/api/v4`,
      CI_COMMIT_BRANCH: isRequest ? '' : branch,
      CI_DEFAULT_BRANCH: 'main',
      CI_MERGE_REQUEST_IID: '7',
      CI_MERGE_REQUEST_PROJECT_ID: '42',
      CI_MERGE_REQUEST_TARGET_BRANCH_NAME: isRequest ? 'main' : '',
      CI_PIPELINE_SOURCE: source,
      GITLAB_TOKEN: 'secret',
      ...others,
    }
    const script = ['plan', 'apply', 'check'].map((name) => pipeline[name])
      .filter(({ rules }) => runInNewContext(rules[0].if.replaceAll('$', ''), { ...variables })).flatMap((each) => each.script)
    const checkout = `unset -f git; cd ${tempDir(t)}; git init -q -b unused; git remote add origin file://${cwd}
      git fetch -q --depth 1 origin ${branch}; git checkout -q FETCH_HEAD`
    return shell([checkout, ...script].join('\n'), variables)
  }

  await shell(`git init -q -b main; git add config; git commit -qm First
    git switch -qc green; echo 'colour: green' > config/web.yaml; git add config; git commit -qm Green
    git switch -qc other main; echo 'a: 3' > config/settings.yaml; git commit -qam Other
    git switch -q main; echo 'a: 2' > config/settings.yaml; git commit -qam Second`)
  matches(t, await job('push'), { code: 0, stdout: /Applied 1 change/ })
  matches(t, await job('push', 'green'), { code: 0, stdout: '' })
  matches(t, await job('merge_request_event', 'green'), { code: 0, stderr: '' })
  t.match(comments[0], '+ acme/web/colour')
  t.notMatch(comments[0], 'acme/settings', 'the plan keeps the newer work of main')
  matches(t, await job('merge_request_event', 'other'), { code: 1, stdout: /CONFLICT/ })
  matches(t, await job('merge_request_event', 'green', { GITLAB_TOKEN: 'wrong' }), { code: 22, stdout: /colour/, stderr: /401/ })
  t.equal(comments.length, 1)
  matches(t, await job('schedule'), { code: 0 })
  await node.put(`${keysPath}/c`, { data: 1 }, admin)
  matches(t, await job('schedule'), { code: 1, stdout: /acme\/settings\/c/ })
  await checkOverwrite(t, node, shell, (OVERWRITE) => job('web', 'main', { OVERWRITE }))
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
