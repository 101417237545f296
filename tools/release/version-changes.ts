import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { ExplainedError } from '../../lib/explained-error.ts'
import { trackedFiles } from './run.ts'

/* Each pattern matches the text before a version. */

const npmName = /"name": ?"@?changewell(\/client)?",\s*"version": ?"/
const mavenName = /<artifactId>changewell-[a-z-]+<\/artifactId>\s+(<!--.*-->\s+)?<version>/
const imageTag = /newName: \S*changewell\s+newTag: /

/** The files that must have the version. */
const manifests: Record<string, RegExp> = {
  'package.json': npmName,
  'package-lock.json': npmName,
  'clients/node/package.json': npmName,
  'clients/java/pom.xml': mavenName,
  'clients/spring/pom.xml': mavenName,
  'clients/python/pyproject.toml': /^version = "/,
  'deploy/helm/changewell/Chart.yaml': /^(version|appVersion): /,
  'deploy/helm/controller/Chart.yaml': /^(version|appVersion): /,
  'deploy/kubernetes/kustomization.yaml': imageTag,
}

/** Examples name images and files, as in `changewell:1.2.3` and `changewell-client-1.2.3.tgz`, and dependencies. */
const examples = [/\bchangewell(-[a-z]+)*[:-]/, mavenName, imageTag, /name: changewell\s+version: /]

/** The changelog and the upgrade steps name earlier releases on purpose. */
const exampleFiles = /^(deploy\/|(README|clients\/\w+\/README|docs\/(?!operating\/upgrades).*)\.md$)/

/** Returns the new text of each manifest and each example that has another version, by its path. */
export function versionChanges (checkout: string, version: string): Map<string, string> {
  const changes = new Map<string, string>()
  const paths = [...Object.keys(manifests), ...trackedFiles(checkout).filter((path) => exampleFiles.test(path))]
  for (const path of new Set(paths)) {
    const starts = path in manifests ? [manifests[path]!] : examples
    const pattern = new RegExp(`(${starts.map(({ source }) => source).join('|')})\\d+\\.\\d+\\.\\d+`, 'gm')
    const text = readFileSync(join(checkout, path), 'utf8')
    if (path in manifests && text.search(pattern) === -1) {
      throw new ExplainedError(`cannot find the version in ${path}. Update its pattern in tools/release/version-changes.ts.`)
    }
    const changed = text.replace(pattern, (_, start: string) => start + version)
    if (changed !== text) changes.set(path, changed)
  }
  return changes
}
