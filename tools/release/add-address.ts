import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { ExplainedError } from '../../lib/explained-error.ts'
import type { Options } from './options.ts'

/** Writes the address of the repository, and the name of the image, into the manifests of a copy of the project. */
export function addAddress (source: string, options: Options): void {
  const { repository, image } = options
  function edit (path: string, pattern: RegExp, replacement: string): void {
    const text = readFileSync(join(source, path), 'utf8')
    if (!pattern.test(text)) throw new ExplainedError(`cannot add the address to ${path}. Update its pattern in tools/release/add-address.ts.`)
    writeFileSync(join(source, path), text.replace(pattern, replacement))
  }
  for (const path of ['package.json', 'clients/node/package.json']) {
    edit(path, /"license":/, `"repository": { "type": "git", "url": "git+${repository}" },\n  $&`)
  }
  for (const path of ['clients/java/pom.xml', 'clients/spring/pom.xml']) {
    edit(path, /<licenses>/, `<url>${repository}</url>\n  <scm><url>${repository}</url></scm>\n  $&`)
  }
  edit('clients/python/pyproject.toml', /^license = /m, `urls.Source = "${repository}"\n$&`)
  edit('clients/go/go.mod', /^module changewell$/m, `module ${goModuleOf(options)}`)
  for (const chart of ['deploy/helm/changewell', 'deploy/helm/controller']) {
    edit(`${chart}/Chart.yaml`, /^type: /m, `sources: [${repository}]\n$&`)
    if (image !== undefined) edit(`${chart}/values.yaml`, /^( {2}repository:) changewell$/m, `$1 ${image}`)
  }
}

/** Returns the path for `go get`. See https://go.dev/ref/mod#vcs-find. */
export function goModuleOf ({ repository, version }: Pick<Options, 'repository' | 'version'>): string {
  // Go refuses `.git` for the hosts that it knows. For other hosts, this suffix tells Go where the repository ends.
  const root = repository.replace('https://', '').replace(/^((?:github\.com|bitbucket\.org)\/.*)\.git$/, '$1')
  const major = Number.parseInt(version)
  return `${root}/clients/go${major < 2 ? '' : `/v${major}`}`
}
