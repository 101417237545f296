/** Runs `apply --git` and `export --tree` in real Git hooks, and in repositories that Git cannot read. */
import { chmodSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { test, type Test } from 'tap'
import { isAncestor, readCheckout } from '../../cli/tree/git/checkout.ts'
import { GitCopies } from '../../cli/tree/export/git-copies.ts'
import { run, start } from '../app/command.ts'
import { program } from '../support/build.ts'
import { matches } from '../support/matches.ts'
import { startNode } from '../support/node.ts'
import { tempDir } from '../support/temp-dir.ts'
import { withFiles } from './folders.ts'

const node = await startNode(t)
const variables = { CHANGEWELL_URL: node.url, GIT_CONFIG_NOSYSTEM: '1' }
const changewell = `'${process.execPath}' '${program()}'`

/** Returns all output. A synchronous call would block the node, which runs in this process. */
async function shell (t: Test, cwd: string, script: string): Promise<string> {
  const { code, stdout } = await start(t, [`exec 2>&1; ${script}`], variables, { program: ['sh', '-ec'], cwd }).ended
  if (code !== 0) throw new Error(stdout)
  return stdout
}

/** Returns a folder with the clone `clone` of the bare repository `origin`. */
async function repositories (t: Test, tenant: string): Promise<string> {
  const top = withFiles(tempDir(t), { 'clone/config/_tenant.yaml': `tenant: ${tenant}\n`, 'clone/config/web.yaml': 'a: 1 # why\n' })
  await shell(t, top, `git init -q --bare -b main origin; cd clone; git init -q -b main
    git config user.name Test; git config user.email test@example.com; git remote add origin "$PWD/../origin"
    git add .; git commit -qm First`)
  return top
}

function writeHook (gitDir: string, name: string, script: string): void {
  writeFileSync(join(gitDir, 'hooks', name), `#!/bin/sh -e\n${script}\necho "${name} is done"\n`)
  chmodSync(join(gitDir, 'hooks', name), 0o755)
}

for (const place of ['clone', 'worktree']) {
  test(`applies and exports in the hooks of a ${place}`, async (t) => {
    const top = await repositories(t, place)
    await shell(t, top, 'cd clone; git worktree add -q -b topic ../worktree')
    const gitDir = join(top, 'clone/.git')
    writeHook(gitDir, 'post-commit', `${changewell} apply config ${place} --git`)
    // Only Git has the comment, so the export removes the file only if it finds the copy.
    writeHook(gitDir, 'pre-push', `${changewell} export ${place} config --tree`)
    writeHook(gitDir, 'post-merge', `cd config; ${changewell} apply . ${place} --git`)
    const output = await shell(t, join(top, place), `echo 'a: 2' > config/web.yaml; git commit -qam Second
      echo 'b: 1 # why' > config/db.yaml; git add .; git push -q origin HEAD:main
      git reset -q --hard; git checkout -qb next; echo 'a: 3' > config/web.yaml; git -c core.hooksPath=none commit -qam Third
      git checkout -q -; git merge -q next`)
    t.match(output, /post-commit is done[^]*Removed config\/db\.yaml[^]*pre-push is done[^]*post-merge is done/)
    t.equal((await node.get(`/tenants/${place}/collections/web/keys/a`)).body.data, 3)
  })
}

test('uses the work tree that the hook of a bare repository names, and else the repository of the folder', async (t) => {
  const top = await repositories(t, 'bare')
  // The work tree is inside another repository, and Git sets GIT_DIR to ".".
  writeHook(join(top, 'origin'), 'post-receive', `${changewell} apply ../clone/config bare --git
    export GIT_WORK_TREE='${top}/clone/deployed'; mkdir "$GIT_WORK_TREE"; git checkout -qf main
    ${changewell} apply "$GIT_WORK_TREE/config" bare --git
    GIT_DIR="$PWD" ${changewell} apply "$GIT_WORK_TREE/config" bare --git`)
  t.match(await shell(t, top, 'cd clone; git push -q origin main'), 'post-receive is done')
})

test('exports only what loses nothing if Git cannot read the repository', async (t) => {
  const top = await repositories(t, 'unread')
  const [folder, file] = [join(top, 'clone/config'), join(top, 'clone/config/web.yaml')]
  await shell(t, top, `${changewell} apply clone/config unread`)
  writeFileSync(file, 'a: 1\nlicence: only here\n')
  const exported = (more: object, path = folder): Promise<unknown> => run(t, ['export', 'unread', path, '--tree'], { ...variables, ...more })
  matches(t, await exported({ GIT_TEST_ASSUME_DIFFERENT_OWNER: '1' }), { code: 1, stderr: /nothing was written[^]*safe\.directory/ })
  matches(t, await exported({ PATH: tempDir(t) }), { code: 1, stderr: /cannot start git \(ENOENT\)/ })
  t.equal(readFileSync(file, 'utf8'), 'a: 1\nlicence: only here\n')
  writeFileSync(file, 'a: 1\n')
  await run(t, ['put', 'unread/web', 'a', '2'], variables)
  matches(t, await exported({ PATH: tempDir(t) }), { code: 0 })
  t.equal(readFileSync(file, 'utf8'), 'a: 2\n', 'the history has the replaced value')
  const plain = withFiles(tempDir(t), { '_tenant.yaml': 'tenant: unread', 'web.yaml': 'a: 3' })
  matches(t, await exported({ PATH: tempDir(t) }, plain), { code: 0 })
})

test('protects a subfolder that is a repository of its own', async (t) => {
  const top = withFiles(tempDir(t), { '_tenant.yaml': 'tenant: outer', 'team/web.yaml': 'a: 1\n' })
  await shell(t, top, `${changewell} apply . outer; cd team; git init -q; git add .; echo 'b: 1' >> web.yaml`)
  matches(t, await run(t, ['export', 'outer', top, '--tree'], variables), { code: 1, stderr: /the value of "b"/ })
})

test('reports a failing filter, a damaged commit, a damaged index and a damaged repository', async (t) => {
  const clone = join(await repositories(t, 'damaged'), 'clone')
  const folder = join(clone, 'config')
  await shell(t, clone, `git commit -q --allow-empty -m Second; echo '*.yaml filter=broken' > .gitattributes
    git config filter.broken.smudge false; git config filter.broken.required true`)
  const git = new GitCopies()
  t.strictSame([git.copyOf(join(folder, 'new.yaml')), git.failure], [null, null])
  matches(t, [git.copyOf(join(folder, 'web.yaml')), git.failure], [null, /Git says:\n[^]*broken/])
  const checkout = readCheckout(folder)
  const parent = checkout.ancestors[0]!
  t.equal(isAncestor(checkout, '1'.repeat(40), checkout.id), false)
  const object = join(clone, '.git/objects', parent.slice(0, 2), parent.slice(2))
  rmSync(object)
  writeFileSync(object, 'damaged')
  t.throws(() => isAncestor(checkout, parent, checkout.id), { message: /^Git cannot compare/ })
  for (const name of ['index', 'HEAD']) {
    writeFileSync(join(clone, '.git', name), 'damaged')
    const git = new GitCopies()
    matches(t, [git.isTracked(folder), git.failure], [true, /Git says:/], name)
  }
})
