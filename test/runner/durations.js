/* The recorded seconds of each test file. They are in Git, so that all jobs of a workflow compute the same shards. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { project } from './bundle.js'

const path = join(project, 'test/runner/durations.json')
const recorded = JSON.parse(readFileSync(path, 'utf8'))

const newFileSeconds = 10
const longSeconds = 60
const shortSeconds = 3

const secondsOf = (file) => recorded[file] ?? newFileSeconds

/**
 * Divides the files into shards of similar duration: the longest remaining file joins the shortest shard.
 *
 * @param {string[]} files
 * @param {number} count
 * @returns {string[][]}
 */
export function shardsOf (files, count) {
  const shards = Array.from({ length: count }, () => ({ files: [], seconds: 0 }))
  for (const file of files.toSorted().sort((a, b) => secondsOf(b) - secondsOf(a))) {
    const shortest = shards.reduce((best, shard) => shard.seconds < best.seconds ? shard : best)
    shortest.files.push(file)
    shortest.seconds += secondsOf(file)
  }
  return shards.map((shard) => shard.files.sort())
}

/**
 * Long files start first and short ones last, so that all jobs end together. The others keep their order, because a
 * complete sort would run the heaviest files at the same time.
 *
 * @param {string[]} files
 */
export function inStartOrder (files) {
  const rankOf = (file) => Number(secondsOf(file) < longSeconds) + Number(secondsOf(file) <= shortSeconds)
  return files.toSorted((a, b) => rankOf(a) - rankOf(b))
}

/** Keeps the durations of other files, if they still exist. */
export function recordDurations (results) {
  const measured = Object.fromEntries(results.map(({ file, seconds }) => [file, Math.max(Math.round(seconds), 1)]))
  const entries = Object.entries({ ...recorded, ...measured }).filter(([file]) => existsSync(join(project, file)))
  writeFileSync(path, `${JSON.stringify(Object.fromEntries(entries.sort()), null, 2)}\n`)
}
