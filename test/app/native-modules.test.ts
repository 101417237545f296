import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test, type Test } from 'tap'
import { project } from '../support/project.ts'
import { tempDir } from '../support/temp-dir.ts'
import { run } from './command.ts'

const skip = process.platform !== 'linux' && 'requires the dynamic linker of Linux'

/** Starts a node after `script` has changed the process. Returns the error output. */
async function startError (t: Test, script: string): Promise<string> {
  const directory = tempDir(t)
  writeFileSync(join(directory, 'system.cjs'), script)
  const { code, stderr } = await run(t, ['serve'], {
    NODE_OPTIONS: `--require ${join(directory, 'system.cjs')}`,
    CHANGEWELL_DATA_DIR: join(directory, 'data'),
    CHANGEWELL_PORT: '0',
    CHANGEWELL_PEER_PORT: '0',
  })
  t.equal(code, 1)
  t.match(stderr, /^changewell: cannot load [^\n]+\n$/, 'prints one line')
  return stderr
}

/**
 * Returns a script that loads a copy of RocksDB with another requirement. The real dynamic linker then fails as it
 * does on an old system.
 */
function requiring (t: Test, present: string, missing: string): string {
  const binary = readFileSync(join(project, `node_modules/rocksdb-native/prebuilds/linux-${process.arch}/rocksdb-native.node`))
  const at = binary.indexOf(`\0${present}\0`)
  t.not(at, -1, `the binary requires ${present}`)
  binary.write(missing, at + 1)
  const copy = join(tempDir(t), 'copy.node')
  writeFileSync(copy, binary)
  return `const { dlopen } = process
    process.dlopen = (module, path) => dlopen(module, path.includes('rocksdb') ? ${JSON.stringify(copy)} : path)`
}

test('names an old libstdc++ and the supported systems', { skip }, async (t) => {
  t.match(await startError(t, requiring(t, 'GLIBCXX_3.4.30', 'GLIBCXX_3.4.99')),
    /libstdc\+\+ of this system is too old \(GLIBCXX_3\.4\.99 is missing\)\. Use Debian 12, .* container/)
})

test('names an old glibc and the supported systems', { skip }, async (t) => {
  t.match(await startError(t, requiring(t, 'GLIBC_2.34', 'GLIBC_2.99')),
    /glibc 2\.\d+ of this system is too old \(GLIBC_2\.99 is missing\)\. Use Debian 12, .* container/)
})

test('names the package of a missing libatomic', { skip }, async (t) => {
  const error = await startError(t, requiring(t, 'libatomic.so.1', 'libatomic.so.9'))
  t.match(error, /libatomic is missing\. Run: apt-get install libatomic1/)
  t.notMatch(error, /Alpine/)
})

test('names musl instead of a library that would not help', { skip }, async (t) => {
  const withoutGlibc = `
    const report = process.report.getReport()
    process.report.getReport = () => ({ ...report, header: { ...report.header, glibcVersionRuntime: undefined } })`
  t.match(await startError(t, requiring(t, 'libatomic.so.1', 'libatomic.so.9') + withoutGlibc), /this system uses musl.* container/)
})

test('names an unsupported platform', async (t) => {
  t.match(await startError(t, "Object.defineProperty(process, 'arch', { value: 's390x' })"),
    /the platform \w+-s390x is not supported\. Use Linux/)
})

test('explains an installation that was copied from another platform', async (t) => {
  const arch = process.arch === 'x64' ? 'arm64' : 'x64'
  t.match(await startError(t, `Object.defineProperty(process, 'arch', { value: '${arch}' })`),
    new RegExp(`its binary for \\w+-${arch} is missing or unusable .* Install Changewell again on this machine`))
})

test('requires no newer Linux libraries than the documentation states', async (t) => {
  const page = readFileSync(join(project, 'docs/operating/cluster.md'), 'utf8')
  for (const arch of ['x64', 'arm64']) {
    const binary = readFileSync(join(project, `node_modules/rocksdb-native/prebuilds/linux-${arch}/rocksdb-native.node`), 'latin1')
    const newest = (pattern: RegExp): number => (
      Math.max(...Array.from(binary.matchAll(pattern), ([, minor]) => Number(minor))))
    t.match(page, `glibc 2.${newest(/GLIBC_2\.(\d+)/g)} `)
    t.match(page, `GLIBCXX_3.4.${newest(/GLIBCXX_3\.4\.(\d+)/g)}\``)
  }
})
