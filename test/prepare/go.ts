import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { blocksOf, codeOf } from '../docs/code.ts'
import { buildGo } from '../support/go.ts'
import { project } from '../support/project.ts'
import { Preparation, shell } from './preparation.ts'

const libraries = ['github.com/knadh/koanf/v2@v2.4.1', 'github.com/go-jose/go-jose/v4@v4.1.9']

/** `go.mod`, `go.sum` and the module cache `modules`, for programs that combine the Go client with other libraries. */
export const goLibraries = new Preparation('go-libraries', {
  files: { 'go.mod': 'module program\ngo 1.24\n' },
  inputs: libraries,
  install: (folder) => shell(folder, `go get -modcacherw ${libraries.join(' ')}`, { GOMODCACHE: join(folder, 'modules') }),
})

/** `bin/client` and `bin/consul-template`. One module for both programs compiles Consul's client only once. */
export const consulPrograms = new Preparation('go-consul', {
  files: {
    'go.mod': 'module client\ngo 1.24\nrequire github.com/hashicorp/consul-template v0.41.1\n',
    'main.go': await readFile(join(project, 'test/consul/go/main.go'), 'utf8'),
  },
  install: (folder) => buildGo(folder, ['-mod=mod', '-o', 'bin/', '.', 'github.com/hashicorp/consul-template']),
})

const flagsPage = 'docs/start/feature-flags.md'
const [, , , , installFlagd] = await blocksOf(flagsPage, 'sh')

/** The program `shop` of the page. */
export const goFlagd = new Preparation('go-flagd', {
  files: { 'shop.go': await codeOf(flagsPage, 'go') },
  inputs: [installFlagd!],
  async install (folder) {
    await shell(folder, installFlagd!)
    await buildGo(folder, ['-o', 'shop', '.'])
  },
})
