import { segmentsMax, validateTenantName } from './names.ts'

/*
 * A pattern is a tenant name in which a segment can be `*`, which stands for any one segment. A pattern also covers the
 * descendants of the tenants that it matches.
 */

/** Returns why a pattern is invalid, or null. */
export function validateTenantPattern (pattern: string): string | null {
  const hasPartialStar = pattern.split('/').some((segment) => segment !== '*' && segment.includes('*'))
  return validateTenantName(pattern) ?? (hasPartialStar ? 'must use a star only as a whole segment, as in "*/staging"' : null)
}

/** Returns true if the pattern covers a tenant, or all tenants of another pattern. */
export function patternCovers (pattern: string, name: string): boolean {
  const [wanted, found] = [pattern.split('/'), name.split('/', segmentsMax)]
  return wanted.length <= found.length && wanted.every((segment, at) => segment === '*' || segment === found[at])
}

/** Returns true if the pattern matches a possible descendant of a tenant. */
export function patternIsBelow (pattern: string, name: string): boolean {
  const [segments, depth] = [pattern.split('/'), name.split('/').length]
  return segments.length > depth && patternCovers(segments.slice(0, depth).join('/'), name)
}

/** Returns the pattern of the tenants that both patterns cover, or null if there are none. */
export function intersectPatterns (first: string, second: string): string | null {
  const segments = first.split('/')
  for (const [at, segment] of second.split('/').entries()) {
    if (at === segments.length || segments[at] === '*') segments[at] = segment
    else if (segment !== '*' && segment !== segments[at]) return null
  }
  return segments.join('/')
}
