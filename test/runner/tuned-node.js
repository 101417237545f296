/* A run starts thousands of short Node.js processes, on cores that are already busy. */
import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, mkdirSync, renameSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { output, project } from './bundle.js'

/** V8 would optimize functions that a test then hardly calls again. The options differ between its versions. */
const laterOptimization = {
  20: ['--ticks-before-optimization=100'],
  24: ['--invocation-count-for-maglev=1500', '--invocation-count-for-turbofan=15000'],
}

const v8Options = [
  ...laterOptimization[parseInt(process.versions.node)] ?? [],
  // A short process needs no small heap, and more threads find no free core.
  '--initial-old-space-size=256', '--min-semi-space-size=16', '--no-memory-reducer', '--no-flush-bytecode',
  '--single-threaded-gc',
]

/**
 * Returns the path of a script that runs this Node.js with cheaper options. Its folder contains no other program.
 *
 * @returns {string}
 */
export function tunedNode () {
  const path = join(output, 'node/node')
  if (existsSync(path)) return path
  mkdirSync(dirname(path))
  const quote = (word) => `'${word.replaceAll("'", "'\\''")}'`
  const command = [process.execPath, ...v8Options, ...snapshotOptions()].map(quote).join(' ')
  writeFileSync(path, `#!/bin/sh\nexec ${command} "$@"\n`, { mode: 0o755 })
  return path
}

/**
 * Node.js usually starts from a snapshot of its own modules. The builds of conda-forge have none, which doubles the
 * cost of a start. Later runs use the same snapshot, because V8 rejects bytecode that was saved with another one.
 */
function snapshotOptions () {
  if (process.config.variables.node_use_node_snapshot) return []
  const identity = JSON.stringify([process.execPath, statSync(process.execPath).mtimeMs, process.versions, v8Options])
  const path = join(project, '.cache', `node-${createHash('sha256').update(identity).digest('hex').slice(0, 16)}.blob`)
  if (!existsSync(path)) {
    const unfinished = join(output, 'node.blob')
    const args = [...v8Options, `--snapshot-blob=${unfinished}`, '--build-snapshot', 'node:generate_default_snapshot']
    // Node.js 20 cannot create it.
    if (spawnSync(process.execPath, args).status !== 0) return []
    renameSync(unfinished, path)
  }
  return [`--snapshot-blob=${path}`]
}
