import { test } from 'tap'
import { RepairPolicy } from '../../cli/commands/agent/repair-policy.ts'

/** Returns the responses to changes at a fixed interval, after a write that has run `--exec`. */
function responses (policy: RepairPolicy, count: number, intervalMs: number, keepsAllWords: boolean): string[] {
  policy.noteWrite()
  policy.noteExec(0)
  return Array.from({ length: count }, (_, at) => {
    const now = (at + 1) * intervalMs
    const response = policy.respond(now, keepsAllWords)
    if (response === 'repair' || response === 'restore') policy.noteRepair(now, keepsAllWords)
    if (response === 'repair') policy.noteExec(now)
    return response
  })
}

const repairs = (count: number): string[] => Array<string>(count).fill('repair')

test('repairs rare changes without a limit', async (t) => {
  for (const keepsAllWords of [true, false]) {
    t.strictSame(responses(new RepairPolicy(), 20, 600_000, keepsAllWords), repairs(20))
  }
})

test('accepts saved files after one repair, also after a write', async (t) => {
  const policy = new RepairPolicy()
  t.strictSame(responses(policy, 3, 60_000, true), ['repair', 'accept', 'accept'])
  t.strictSame(responses(policy, 1, 600_000, true), ['accept'])
  t.strictSame(responses(policy, 1, 60_000, false), ['repair'])
})

test('omits the scripts if a change follows each of their runs, also after a write', async (t) => {
  const policy = new RepairPolicy()
  t.strictSame(responses(policy, 3, 1000, false), ['repair', 'repair', 'restore'])
  t.strictSame(responses(policy, 1, 1000, false), ['restore'])
  t.strictSame(responses(policy, 1, 60_000, false), ['repair'])
})

test('gives up against a program that keeps removing values', async (t) => {
  t.strictSame(responses(new RepairPolicy(), 11, 60_000, false), [...repairs(10), 'give up'])
  t.equal(responses(new RepairPolicy(), 11, 1000, false).at(-1), 'give up')
})
