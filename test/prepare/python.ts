import { spawnSync } from 'node:child_process'
import { blocksOf } from '../docs/code.ts'
import { Preparation, shell } from './preparation.ts'

const [, , , installFlagd] = await blocksOf('docs/start/feature-flags.md', 'sh')

/** Native modules work with only one kind of interpreter. */
export const interpreter = spawnSync('python3', ['-c', 'import sys; print(sys.implementation.cache_tag)'], { encoding: 'utf8' }).stdout

/** A folder for PYTHONPATH. */
export const pythonFlagd = new Preparation('python-flagd', {
  inputs: [installFlagd!, interpreter],
  install: (folder) => shell(folder, installFlagd!, { PIP_TARGET: folder, PIP_DISABLE_PIP_VERSION_CHECK: '1' }),
})
