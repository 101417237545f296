/* Tests the parts of `npm run release` that build nothing. `test/app/package.test.ts` installs its artifacts. */
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { version } from '../../app/version.ts'
import { goModuleOf } from '../../tools/release/add-address.ts'
import { readOptions } from '../../tools/release/options.ts'
import { versionChanges } from '../../tools/release/version-changes.ts'
import { project } from '../support/project.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'

const repository = 'https://git.example.com/changewell.git'

test('finds the version of package.json in all manifests and examples', async (t) => {
  t.strictSame([...versionChanges(project, version).keys()], [])
})

test('changes the version of the product, and no other', async (t) => {
  const changes = versionChanges(project, '77.8.9')
  const linesOf = (path: string): number => changes.get(path)!.split('77.8.9').length - 1
  t.strictSame(['package-lock.json', 'clients/spring/pom.xml', 'deploy/helm/changewell/Chart.yaml'].map(linesOf), [2, 1, 2])
  t.match(changes.get('deploy/delivery/sync-deployment.yaml'), 'image: changewell:77.8.9\n')
  t.notOk(changes.has('docs/operating/upgrades.md'))
  const deployed = execFileSync('git', ['grep', '-lF', version, 'deploy'], { cwd: project, encoding: 'utf8' })
  t.strictSame(deployed.trim().split('\n').filter((path) => changes.get(path)?.includes(version) ?? true), [])
})

test('refuses invalid arguments', async (t) => {
  const valid = [version, '--repository', repository]
  const addresses = ['', 'http://example.com/a', 'https://example.com', 'https://ann:secret@example.com/a', 'https://example.com:8443/a',
    'git@example.com:a.git', 'https://example.com/a/../b', 'https://example.com/a"b']
  const cases: [string[], RegExp][] = [
    ...[[], ['v1.2.3'], ['1.2'], ['1.02.3'], ['9.0.0-rc.1'], [version, version]].map((args): [string[], RegExp] => [args, /^name one version/]),
    ...addresses.map((address): [string[], RegExp] => [[version, '--repository', address], /^--repository needs/]),
    [['0.3.0'], /^0.3.0 is older/],
    [['77.8.9'], /^CHANGELOG.md does not describe 77.8.9/],
    [[version], /^--repository needs/],
    [[...valid, '--image', 'changewell:1'], /^--image needs/],
    [[...valid, '--out', project], /is not empty/],
    [[...valid, '--out', join(project, 'LICENSE/a')], /cannot be written/],
    [[...valid, '--publish'], /--publish/],
  ]
  for (const [args, message] of cases) t.throws(() => readOptions(args, project), message, args.join(' '))
})

test('deletes its copy of the project after Ctrl-C', async (t) => {
  const folder = tempDir(t)
  // The first tool that finds the folder of the copy interrupts the process group, as a terminal does.
  const script = '#!/bin/sh\nif [ -d "$TMPDIR"/changewell-release-* ]; then kill -INT 0; fi\n'
  for (const tool of ['git', 'helm', 'mvn', 'npm', 'python3']) writeFileSync(join(folder, tool), script, { mode: 0o755 })
  const args = ['--import=tsx', 'tools/release/index.ts', version, '--repository', repository, '--out', join(folder, 'out')]
  const env = { PATH: `${folder}:${process.env.PATH}`, TMPDIR: folder }
  const child = spawn(process.execPath, args, { cwd: project, env, detached: true, stdio: 'ignore' })
  t.strictSame(await once(child, 'exit'), [null, 'SIGINT'])
  await waitFor(() => !readdirSync(folder).some((name) => name.startsWith('changewell-release-')), 'the deletion of the copy')
})

test('derives the path of the Go module from the address and the major version', async (t) => {
  t.equal(goModuleOf({ repository, version: '1.9.0' }), 'git.example.com/changewell.git/clients/go')
  t.equal(goModuleOf({ repository: 'https://github.com/OWNER/NAME.git', version: '2.0.0' }), 'github.com/OWNER/NAME/clients/go/v2')
})
