import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { Fallback, type Values } from '../../cli/commands/agent/fallback.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'

const valuesOf = (revision: number): Values => ({ revision, variables: new Map([['A', `value ${revision}`]]) })

/** Runs a program with one revision after the other. */
async function runWith (folder: string, revisions: number[], trialSeconds = 600): Promise<Fallback> {
  const fallback = await Fallback.open(folder, [], trialSeconds)
  for (const revision of revisions) {
    await fallback.stopped()
    await fallback.started(valuesOf(revision))
  }
  return fallback
}

/** Starts a program while the collection has this revision, lets it fail, and returns the revision that it got. */
async function startAndFail (folder: string, current: number): Promise<number> {
  const fallback = await Fallback.open(folder, [], 600)
  const values = fallback.blameOf(valuesOf(current).variables) === undefined ? valuesOf(current) : fallback.lastGood!
  await fallback.started(values)
  await fallback.failed(values, 'crash')
  return values.revision
}

test('tries each earlier set of values, and then the current one again', async (t) => {
  const folder = tempDir(t)
  await (await runWith(folder, [1, 2])).stopped()
  const tried = []
  for (let start = 0; start < 5; start++) tried.push(await startAndFail(folder, 3))
  t.strictSame(tried, [3, 2, 1, 3, 1])
})

test('does not bring back values that were taken back', async (t) => {
  const folder = tempDir(t)
  await (await runWith(folder, [1, 2, 1])).failed(valuesOf(1), 'crash')
  t.equal(await startAndFail(folder, 1), 1)
})

test('does not return to first values with which the program has failed', async (t) => {
  const folder = tempDir(t)
  t.strictSame([await startAndFail(folder, 1), await startAndFail(folder, 2), await startAndFail(folder, 2)], [1, 2, 2])
})

test('deletes earlier values from its private file after the trial time', async (t) => {
  const folder = tempDir(t)
  await runWith(folder, [1, 2], 0.2)
  const path = join(folder, readdirSync(folder).find((name) => /^run-\w+\.json$/.test(name))!)
  await waitFor(() => !readFileSync(path, 'utf8').includes('value 1'), 'the end of the trial time')
  t.equal(statSync(path).mode & 0o077, 0)
})

test('reads the file of release 0.2.0, and ignores a damaged file', async (t) => {
  const folder = tempDir(t)
  await (await runWith(folder, [1])).stopped()
  const path = join(folder, readdirSync(folder)[0]!)
  writeFileSync(path, '[["A","old"]]')
  t.strictSame((await Fallback.open(folder, [], 600)).lastGood?.variables, new Map([['A', 'old']]))
  writeFileSync(path, '{"entries":7}')
  t.equal((await Fallback.open(folder, [], 600)).lastGood, undefined)
})
