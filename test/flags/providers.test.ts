import { execFile, spawn } from 'node:child_process'
import { copyFile, symlink, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { isDeepStrictEqual, promisify } from 'node:util'
import t, { type Test } from 'tap'
import { blocksOf, codeOf } from '../docs/code.ts'
import { goFlagd } from '../prepare/go.ts'
import { nodeFlagd } from '../prepare/npm.ts'
import { pythonFlagd } from '../prepare/python.ts'
import { startInBackground } from '../support/background.ts'
import { program } from '../support/build.ts'
import { startNode } from '../support/node.ts'
import { project } from '../support/project.ts'
import { without } from '../support/requirements.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'
import { invalidFlags, validFlag } from './invalid-flags.ts'

const page = 'docs/start/feature-flags.md'
// `test/prepare` runs the three commands that install the providers.
const [create, sync, , , , oneCustomer, percentage, everyone, undo, misspelled, importFile] = await blocksOf(page, 'sh')
const customers = ['globex', ...Array.from({ length: 399 }, (_, at) => `customer-${at}`)]

const node = await startNode(t)
const folder = tempDir(t)
const env = {
  ...process.env,
  PATH: `${folder}:${process.env.PATH}`,
  CHANGEWELL_URL: node.url,
  PYTHONPATH: pythonFlagd.folder,
}
const shell = (script?: string): Promise<unknown> => promisify(execFile)('sh', ['-ec', script!], { cwd: folder, env })

const commands: Record<string, [string, ...string[]]> = {
  'Node.js': [process.execPath, join(folder, 'shop.mjs')],
  Python: ['python3', join(folder, 'shop.py')],
  Go: [goFlagd.path('shop')],
}

async function writeFiles (): Promise<void> {
  const files = {
    'shop.mjs': await codeOf(page, 'js'),
    'shop.py': await codeOf(page, 'python'),
    changewell: `#!/bin/sh\nHOME='${folder}' exec '${process.execPath}' '${program()}' "$@"`,
  }
  for (const [name, text] of Object.entries(files)) await writeFile(join(folder, name), text, { mode: 0o700 })
  await copyFile(join(project, 'deploy/flags/flag.schema.json'), join(folder, 'flag.schema.json'))
  await symlink(nodeFlagd.path('node_modules'), join(folder, 'node_modules'))
}

/** Starts a program of the guide. The result returns the customers that have the flag, or null after an exit. */
function startShop (t: Test, language: string, cwd: string): () => Promise<string[] | null> {
  const [command, ...args] = commands[language]!
  const child = spawn(command, args, { cwd, env, stdio: ['pipe', 'pipe', 'ignore'] })
  t.teardown(() => child.kill('SIGKILL'))
  child.stdin.on('error', () => {})
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]()
  return async () => {
    child.stdin.write(`${customers.join('\n')}\n`)
    const chosen = []
    for (const customer of customers) {
      const { done, value } = await lines.next()
      if (done === true) return null
      if (value.toLowerCase() === 'true') chosen.push(customer)
    }
    return chosen
  }
}

t.test('the flagd providers', { skip: without('python3', 'jq') || nodeFlagd.missing || pythonFlagd.missing || goFlagd.missing }, async (t) => {
  await writeFiles()
  const languages = Object.keys(commands)

  await t.test('follow a rule for one customer, a percentage, a switch, an undo and an import', async (t) => {
    await shell(create)
    const syncing = startInBackground(t, 'sh', ['-c', `exec ${sync}`], { cwd: folder, env })
    await syncing.waitFor(() => syncing.output().includes('Wrote revision'), 'the file')
    const shops = languages.map((language) => startShop(t, language, folder))
    t.strictSame(await Promise.all(shops.map((ask) => ask())), [[], [], []])

    /** Runs a command, and returns the new results of all programs. */
    async function after (command?: string): Promise<Array<string[] | null>> {
      const before = await Promise.all(shops.map((ask) => ask()))
      await shell(command)
      return Promise.all(shops.map(async (ask, at) => {
        await waitFor(async () => !isDeepStrictEqual(await ask(), before[at]), `a change in ${languages[at]}`, 60)
        // The file can have changed in the middle of the last list.
        return ask()
      }))
    }
    t.strictSame(await after(oneCustomer), [['globex'], ['globex'], ['globex']])
    const quarters = await after(percentage)
    for (const chosen of quarters) t.ok(Math.abs(chosen!.length - 100) < 25, `${chosen!.length} of 400 customers`)
    t.strictSame(quarters[1], quarters[2], 'Python and Go agree')
    t.strictNotSame(quarters[0], quarters[1], 'Node.js chooses other customers')
    t.strictSame(await after(everyone), [customers, customers, customers])
    t.strictSame(await after(undo), quarters)

    await t.rejects(shell(misspelled), /the flag "theme" is invalid/)
    t.equal((await node.get('/tenants/acme/collections/flags/keys/theme')).status, 404)

    const flags = {
      'new-checkout': { ...validFlag, description: 'New', defaultVariant: 'off', targeting: { if: [{ $ref: 'isTester' }, 'on', null] } },
      undecided: { ...validFlag, key: 'undecided', source: 'shop.flagd.json', selector: '', defaultVariant: '' },
    }
    const $evaluators = { isTester: { or: [{ $ref: 'isGlobex' }] }, isGlobex: { '==': [{ var: 'targetingKey' }, 'globex'] } }
    await writeFile(join(folder, 'shop.flagd.json'), JSON.stringify({ $evaluators, flags }))
    t.strictSame(await after(importFile), [['globex'], ['globex'], ['globex']])
  })

  const wrongRule = { json: JSON.stringify({ ...validFlag, targeting: { unknown: [] } }), breaks: [] as string[] }
  t.jobs = 4
  await Promise.all([wrongRule, ...invalidFlags].map(({ json, breaks }) => t.test(`load a file with ${json}`, async (t) => {
    const cwd = tempDir(t)
    await writeFile(join(cwd, 'flags.json'), `{"flags":{"new-checkout":${JSON.stringify(validFlag)},"other":${json}}}`)
    const results = await Promise.all(languages.map((language) => startShop(t, language, cwd)()))
    t.strictSame(languages.filter((_, at) => !isDeepStrictEqual(results[at], customers)), breaks)
  })))
}).catch(t.threw)
