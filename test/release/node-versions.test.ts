import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { test } from 'tap'
import { project } from '../support/project.ts'

const { subset } = createRequire(import.meta.url)('semver')
const read = (path: string) => readFileSync(join(project, path), 'utf8')

test('admits only versions of Node.js that all dependencies admit', async (t) => {
  const admitted = JSON.parse(read('package.json')).engines.node
  const packages: Record<string, any> = JSON.parse(read('package-lock.json')).packages
  const narrower = Object.entries(packages).filter(([, { engines }]) => !subset(admitted, engines?.node ?? '*'))
  t.strictSame(narrower.map(([path, { engines }]) => `${path}: ${engines.node}`), [])
})

test('runs the checks on the version of Node.js that the images have', async (t) => {
  const main = read('.nvmrc').trim()
  for (const path of ['deploy/docker/Dockerfile', 'deploy/docker/sidecar.Dockerfile', '.github/workflows/checks.yml']) {
    t.strictSame([...new Set(read(path).match(/(?<= node:)\d+/g))], [main], path)
  }
  t.match(read('.ci/run'), new RegExp(`run_tests slow "\\$NODE_${main}"`))
})
