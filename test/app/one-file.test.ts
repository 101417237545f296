import { copyFileSync, mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { test, type Test } from 'tap'
import { codeOf } from '../docs/code.ts'
import { matches } from '../support/matches.ts'
import { startNodeProcess } from '../support/node-process.ts'
import { project } from '../support/project.ts'
import { without } from '../support/requirements.ts'
import { tempDir } from '../support/temp-dir.ts'
import { commandsOf, start, type Installation } from './command.ts'

const page = 'docs/start/command.md'

/** Runs COPY into a folder that stands for the root of the image. Returns ENTRYPOINT and CMD for this root. */
function imageOf (t: Test, dockerfile: string, context: string): Installation {
  const root = tempDir(t)
  for (const [, sources, target] of dockerfile.matchAll(/^COPY (?:--chmod=\d+ )?(\w.*) (\S+)$/gm)) {
    for (const source of sources!.split(' ')) {
      const path = join(root, target!, target!.endsWith('/') ? basename(source) : '')
      mkdirSync(dirname(path), { recursive: true })
      copyFileSync(join(context, source), path)
    }
  }
  const words = [...dockerfile.matchAll(/^(?:ENTRYPOINT|CMD) (.*)$/gm)]
    .flatMap(([, list]) => JSON.parse(list!) as string[])
  return { program: words.map((word) => word.startsWith('/') ? root + word : word) as [string], cwd: root }
}

test('serves the command as one file', { skip: without('curl', 'python3') }, async (t) => {
  const node = await startNodeProcess(t)
  const cwd = tempDir(t)
  const settings = { CHANGEWELL_URL: node.url, HOME: cwd }
  writeFileSync(join(cwd, 'values.toml'), 'WORKERS = 4\n')
  for (const name of ['web', 'env']) await commandsOf(t, node)('import', join(cwd, 'values.toml'), `acme/production/${name}`)
  const changewell = (...args: string[]) => (
    start(t, args, settings, { program: [process.execPath, '--no-addons', 'changewell.mjs'], cwd }).ended)

  await t.test('downloads, verifies and runs the file outside the project', async (t) => {
    const script = (await codeOf(page, 'sh')).replace('https://config.example.com', node.url)
    matches(t, await start(t, [script], { HOME: cwd }, { program: ['sh', '-ec'], cwd }).ended, { code: 0, stdout: /^changewell.mjs: OK$/m })
    t.equal(readFileSync(join(cwd, 'web.yaml'), 'utf8'), 'WORKERS: 4\n')
    t.ok(statSync(join(cwd, 'changewell.mjs')).size < 2_500_000)
    const { version } = await (await fetch(node.url)).json() as { version: string }
    t.equal((await changewell('--version')).stdout, `${version}\n`)
    matches(t, await changewell('completion', 'bash'), { code: 0, stdout: /--unseal/ }, 'loads all commands')
  })

  await t.test('loads a dump, and names the package for all that needs a database', async (t) => {
    await changewell('dump', 'all.jsonl')
    await changewell('put', 'acme/production/web', 'WORKERS', '5')
    matches(t, await changewell('load', 'all.jsonl'), { code: 0 })
    t.equal((await changewell('get', 'acme/production/web', 'WORKERS')).stdout, '4\n')
    matches(t, await changewell('backup', 'all.backup'), { code: 0 })
    for (const line of ['load all.backup', 'restore all.backup --tenant acme', 'serve', 'demo', 'recover', 'cluster', 'docs', 'controller']) {
      matches(t, await changewell(...line.split(' ')), { code: 1, stderr: /needs the whole package/ }, line)
    }
  })

  await t.test('runs the entry point of the image for sidecars', async (t) => {
    const image = imageOf(t, readFileSync(join(project, 'deploy/docker/sidecar.Dockerfile'), 'utf8'), cwd)
    matches(t, await start(t, ['sync', 'acme/production/web', 'web.env', '--once'], settings, image).ended, { code: 0 })
    t.equal(readFileSync(join(image.cwd, 'web.env'), 'utf8'), 'WORKERS=4\n')
  })

  await t.test('runs the entry point of the Python image, also during an outage', async (t) => {
    writeFileSync(join(cwd, 'app.py'), 'import os\nprint(os.environ["WORKERS"])\n')
    const image = imageOf(t, await codeOf(page, 'dockerfile'), cwd)
    const run = () => start(t, [], { CHANGEWELL_URL: node.url }, image).ended
    matches(t, await run(), { code: 0, stdout: '4\n' })
    await node.kill('SIGKILL')
    matches(t, await run(), { code: 0, stdout: '4\n' })
  })
})
