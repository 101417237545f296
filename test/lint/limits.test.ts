import { ESLint } from 'eslint'
import { test } from 'tap'
import { project } from '../support/project.ts'

const limits = ['@stylistic/max-len', 'complexity']
const eslint = new ESLint({ cwd: project, ruleFilter: ({ ruleId }) => limits.includes(ruleId) })

/** Returns the rules that refuse a file with a line and a function of this size. */
async function brokenLimits (filePath: string, columns: number, branches: number): Promise<unknown[]> {
  // ESLint counts the function itself as one branch.
  const conditions = '  if (a) a()\n'.repeat(branches - 1)
  const text = `${'// '.padEnd(columns, 'x')}\nexport function run (a) {\n${conditions}}\n`
  const [result] = await eslint.lintText(text, { filePath })
  return result!.messages.map(({ ruleId }) => ruleId)
}

test('limits new and rewritten folders to 100 columns and 20 branches', async (t) => {
  for (const file of [
    'new/file.ts', 'plugins/new/file.ts', 'plugins/raft/core/new/file.ts', 'cli/commands/new/file.ts',
    'console/pages/new/file.tsx', 'clients/node/src/new/file.ts', 'tools/new/file.js',
    'cli/writes/file.ts', 'plugins/writes/file.ts', 'plugins/features/delivery/rollouts/file.ts', 'plugins/features/delivery/trials/file.ts',
    'model/rollout/file.ts', 'model/verdict/file.ts',
  ]) {
    t.strictSame(await brokenLimits(file, 100, 20), [], file)
    t.strictSame(await brokenLimits(file, 101, 21), limits, file)
  }
})

test('limits older folders, tests and benchmarks only to 120 columns', async (t) => {
  for (const file of [
    'app/file.ts', 'plugins/raft/core/file.ts', 'model/json/file.ts', 'cli/commands/agent/file.ts', 'tools/file.js',
    'test/new/file.ts', 'bench/new/file.ts', 'clients/node/test/new/file.ts',
  ]) {
    t.strictSame(await brokenLimits(file, 120, 21), [], file)
    t.strictSame(await brokenLimits(file, 121, 21), ['@stylistic/max-len'], file)
  }
})
