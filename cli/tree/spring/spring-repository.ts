/* Reads a repository of Spring Cloud Config, with the precedence that Spring Boot gives to its files. */
import { basename, extname } from 'node:path'
import { shortList } from '../../../lib/amounts.ts'
import { escapeLine } from '../../../lib/escape-controls.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { keysMax } from '../../files/available-memory.ts'
import { printWarning } from '../../terminal/print-warning.ts'
import { stemOfFile } from '../file-names.ts'
import type { PlannedChange } from '../plan.ts'
import type { CollectionSource } from '../source-file.ts'
import {
  haveSameWords, isCanonical, readSpringFile, relaxedName, type Property, type SpringDocument,
} from './spring-file.ts'

/** The collection that has the properties, in each tenant. */
export const springCollection = 'config'

/** The own properties of the top tenant, of a profile below it, or of an application below a profile. */
export interface SpringTenant {
  source: CollectionSource
  children: Map<string, SpringTenant>
}

type Properties = Map<string, Property>

/** The documents by the names of their files, without extensions. */
type Files = Map<string, SpringDocument[]>

/** The name of the files for all applications. */
const common = 'application'

/** A later extension wins. */
const extensions = ['.yaml', '.yml', '.properties']

export function isSpringFile (path: string): boolean {
  return extensions.includes(extname(path))
}

/**
 * @param chosen profiles, or combinations such as `docker+mysql`; by default, each profile of the files and `default`
 * @throws ExplainedError with the errors of all files; any error of the file system
 */
export async function readSpringRepository (folder: string, paths: string[], chosen?: string[]): Promise<SpringTenant> {
  const files = await readFiles(paths)
  const named = namedProfiles(files)
  const profiles = [...named, ...chosen?.flatMap((combination) => combination.split('+')) ?? []]
  const applications = new Set([...files.keys()].map((stem) => applicationOf(stem, profiles)).sort())
  applications.delete(common)

  const warnings = new Set<string>()
  let keyCount = 0
  function tenantOf (properties: Properties, inherited: Properties): SpringTenant {
    const own = [...properties].filter(([key, property]) => inherited.get(key) !== property)
    keyCount += own.length + 1
    if (keyCount > keysMax) throw new ExplainedError(`${folder} has too many keys for the available memory. Choose fewer with --spring-profiles.`)
    const members = new Map(own.map(([key, { data }]) => [key, data]))
    const places = new Map(own.map(([key, { place }]) => [key, place]))
    return { source: { path: folder, members, placeOf: async (key) => places.get(String(key))! }, children: new Map() }
  }
  const defaults = merged((files.get(common) ?? []).filter(({ condition }) => condition === null), warnings)
  const top = tenantOf(defaults, new Map())
  for (const combination of new Set(chosen ?? named)) {
    const active = combination.split('+')
    const inherited = merged(documentsOf(files, [common], active), warnings)
    const tenant = tenantOf(inherited, defaults)
    for (const name of applications) {
      const properties = merged(documentsOf(files, [common, name], active), warnings)
      tenant.children.set(name, tenantOf(properties, inherited))
    }
    top.children.set(combination, tenant)
  }
  for (const warning of warnings) printWarning(escapeLine(warning))
  if (chosen === undefined) warnOfUnknownProfiles(applications)
  return top
}

/** Returns the setting that applications need for the placeholders that a plan writes, or null. */
export function expressionWarning (changes: PlannedChange[]): string | null {
  const keys = new Set(changes.filter(({ data }) => /[$#]\{/.test(data?.toString() ?? '')).map(({ key }) => key))
  if (keys.size === 0) return null
  return escapeLine('an application rejects placeholders and expressions, unless it allows their keys: ' +
    `changewell.allow-expressions=${[...keys].sort().join()}`)
}

async function readFiles (paths: string[]): Promise<Files> {
  const files: Files = new Map()
  const faults: string[] = []
  const rankOf = (path: string): number => extensions.indexOf(extname(path))
  for (const path of paths.toSorted((a, b) => rankOf(a) - rankOf(b))) {
    const stem = stemOfFile(basename(path))
    try {
      files.set(stem, [...files.get(stem) ?? [], ...await readSpringFile(path, printWarning)])
    } catch (error) {
      if (!(error instanceof ExplainedError)) throw error
      faults.push(escapeLine(error.message))
    }
  }
  if (faults.length === 0) return files
  throw new ExplainedError(`nothing was written, because the files have errors:\n${faults.join('\n')}`)
}

function namedProfiles (files: Files): string[] {
  const inDocuments = [...files.values()].flat().flatMap(({ profiles }) => profiles)
  const inNames = [...files.keys()].filter((stem) => stem.startsWith(`${common}-`))
  return ['default', ...inDocuments, ...inNames.map((stem) => stem.slice(common.length + 1))]
}

/** Only the request of a client tells Spring whether `shop-eu` is an application, or a profile of `shop`. */
function warnOfUnknownProfiles (applications: Set<string>): void {
  const doubtful = [...applications].filter((name) => (
    [...name.matchAll(/-/g)].some(({ index }) => applications.has(name.slice(0, index)))))
  if (doubtful.length === 0) return
  printWarning(`these names are read as applications: ${shortList(doubtful)}. ` +
    'If they end with a profile, list all profiles with --spring-profiles')
}

function applicationOf (stem: string, profiles: string[]): string {
  const lengths = profiles.filter((profile) => stem.endsWith(`-${profile}`)).map(({ length }) => length + 1)
  return stem.slice(0, stem.length - Math.max(0, ...lengths))
}

/** Files of profiles win over the others, a later profile over an earlier one, and then a later name. */
function documentsOf (files: Files, names: string[], active: string[]): SpringDocument[] {
  const stems = [...names, ...active.flatMap((profile) => names.map((name) => `${name}-${profile}`))]
  return stems.flatMap((stem) => files.get(stem) ?? []).filter(({ condition }) => condition?.(active) ?? true)
}

/**
 * A later document also replaces other spellings of a name, because a collection has no order of precedence.
 *
 * @param warnings receives the names for which an application can get other values than from the files
 */
function merged (documents: SpringDocument[], warnings: Set<string>): Properties {
  const result: Properties = new Map()
  for (const { properties } of documents) {
    const byName = new Map([...properties.keys()].map((key) => [relaxedName(key), key]))
    for (const [key, { data }] of result) {
      const later = byName.get(relaxedName(key))
      if (later === undefined || properties.has(key)) continue
      const isReplaced = isCanonical(key) || haveSameWords(key, later)
      if (isReplaced) result.set(key, properties.get(later)!)
      if (isCanonical(key) || data.equals(properties.get(later)!.data)) continue
      warnings.add(isReplaced
        ? `${key} gets the value of ${later}, also in the placeholder \${${key}}. If they are two properties, rename one`
        : `${key} and ${later} stay two keys, but @ConfigurationProperties can bind either value. If they are one property, use one spelling`)
    }
    for (const [key, property] of properties) result.set(key, property)
  }
  return result
}
