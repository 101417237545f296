import { copyFileSync, readdirSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Options } from './options.ts'
import { run } from './run.ts'

type Build = (source: string, out: string, version: string) => void

/** The short builds come first, so that they fail early. */
const builds: Record<string, Build> = {
  'the charts': buildCharts,
  'the Go module': buildGoModule,
  'the wheel': buildWheel,
  'the jars': buildJars,
  'the npm packages and the command': buildNpmPackages,
}

/** @param source a temporary copy of the project, which the builds change */
export function buildArtifacts (source: string, out: string, { version }: Options): void {
  for (const [name, build] of Object.entries(builds)) {
    process.stderr.write(`Building ${name}.\n`)
    build(source, out, version)
  }
}

function buildCharts (source: string, out: string, version: string): void {
  run(source, 'helm', 'package', 'deploy/helm/changewell', 'deploy/helm/controller', '--destination', out)
  // The npm package has the name that Helm chooses.
  renameSync(join(out, `changewell-${version}.tgz`), join(out, `changewell-chart-${version}.tgz`))
  const controller = join(out, 'changewell-controller')
  renameSync(`${controller}-${version}.tgz`, `${controller}-chart-${version}.tgz`)
}

/**
 * Go reads a module from a tag, so this artifact is a Git bundle with one commit and its tag. Only this commit has the
 * public module path. The main branch keeps `module changewell`, because a `replace` with a mirror needs that name.
 */
function buildGoModule (source: string, out: string, version: string): void {
  const author = ['-c', 'user.name=Changewell', '-c', 'user.email=', '-c', 'commit.gpgSign=false']
  const git = (...args: string[]): string => run(source, 'git', ...author, ...args).trim()
  // The tests and the programs in `internal` import the name of the main branch.
  const files = readdirSync(join(source, 'clients/go')).filter((name) => /(?<!_test)\.go$|^(go\.mod|LICENSE|README\.md)$/.test(name))
  const tag = `clients/go/v${version}`
  git('init')
  git('add', '--force', ...files.map((name) => `clients/go/${name}`))
  git('update-ref', `refs/tags/${tag}`, git('commit-tree', '-m', `go: release ${version}`, git('write-tree')))
  git('bundle', 'create', join(out, `changewell-go-${version}.bundle`), tag)
}

function buildWheel (source: string, out: string): void {
  run(source, 'python3', '-m', 'pip', 'wheel', '--no-deps', '--disable-pip-version-check', '--wheel-dir', out, './clients/python')
}

function buildJars (source: string, out: string, version: string): void {
  const clients = join(source, 'clients')
  // In one build, the starter finds the client without an installation in the local repository of Maven.
  writeFileSync(join(clients, 'pom.xml'), `<project>
    <modelVersion>4.0.0</modelVersion>
    <groupId>io.changewell</groupId><artifactId>all</artifactId><version>1</version><packaging>pom</packaging>
    <modules><module>java</module><module>spring</module></modules>
  </project>`)
  run(clients, 'mvn', '--batch-mode', '--quiet', '-Dmaven.test.skip', 'package')
  for (const [folder, name] of Object.entries({ java: 'changewell-client', spring: 'changewell-spring-boot' })) {
    const target = join(clients, folder, 'target')
    for (const jar of readdirSync(target).filter((file) => file.endsWith('.jar'))) copyFileSync(join(target, jar), join(out, jar))
    copyFileSync(join(clients, folder, 'pom.xml'), join(out, `${name}-${version}.pom`))
  }
}

function buildNpmPackages (source: string, out: string): void {
  // The first command installs the locked dependencies, and builds the program: see tools/prepare.js.
  for (const folder of ['.', './clients/node']) run(source, 'npm', 'pack', folder, '--ignore-scripts=false', '--pack-destination', out)
  copyFileSync(join(source, 'dist/changewell.mjs'), join(out, 'changewell.mjs'))
}
