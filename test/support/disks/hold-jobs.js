import dns from 'node:dns/promises'
import { existsSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { createRequire, syncBuiltinESMExports } from 'node:module'
import { join } from 'node:path'
import zlib from 'node:zlib'

/**
 * Makes long jobs endless. Nodes load this module with --import. If the directory HELD_JOBS has a pipe with the name of
 * a job, each call of this job prints a line and then occupies a thread of the pool, by opening the pipe.
 */
const require = createRequire(import.meta.url)
const rocksdb = require(join(require.resolve('rocksdb-native'), '../binding.js'))

const pipeOf = (job) => join(process.env.HELD_JOBS, job)

function hold (job, owner, name) {
  const run = owner[name]
  const replacement = (...args) => {
    if (!existsSync(pipeOf(job))) return run(...args)
    console.log(`holding ${job}`)
    return open(pipeOf(job))
  }
  Object.defineProperty(owner, name, { value: replacement })
}

hold('flush', rocksdb, 'flush')
hold('compaction', rocksdb, 'compactRange')
hold('scan', rocksdb, 'iteratorRead')
hold('bcrypt', require('@node-rs/bcrypt'), 'verify')
hold('gzip', zlib, 'gzip')
hold('dns', dns, 'lookup')
hold('dns', require('node:dns'), 'lookup')
syncBuiltinESMExports()

// Reports many deleted rows, so that the node starts a compaction.
const { propertyGet } = rocksdb
rocksdb.propertyGet = (...args) => existsSync(pipeOf('compaction')) ? '1000000000' : propertyGet(...args)
