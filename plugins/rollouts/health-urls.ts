/*
 * Fills in the placeholders of a health check. Readers choose the names of programs and instances, and the request
 * carries an administrator's credentials. So these names are allowed only in places where they can be escaped.
 */
import type { HealthCheck, HealthTarget } from '../../model/rollout.ts'

type Template = Pick<HealthCheck, 'url' | 'type'>
type Names = Record<'ring' | 'tenant' | 'name', string> & Record<'instances' | 'hosts', string[]>
type Placeholder = keyof Names

export interface HealthRequest {
  url: string
  /** Set if the URL contains `{name}`. */
  program?: string
}

/** The message completes the sentence "The URL ...". */
export class PlaceholderError extends Error {}

/** Many proxies refuse a request line of more than 8 KiB. */
const urlLengthMax = 8000
const requestsMax = 500

/** Tools that encode a query also encode the braces. In `label_replace`, `${name}` refers to a group. */
const placeholders = /(?:\{|%7[Bb])(ring|tenant|(?<!(?:\$|%24)(?:\{|%7[Bb]))(?:name|instances|hosts))(?:\}|%7[Dd])/g

/** A comment, or a string with the operator of its label matcher: https://prometheus.io/docs/prometheus/latest/querying/basics/ */
const promqlTokens = /#[^\r\n]*|(?:(=~|!~|=)\s*)?("(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|`[^`]*`)|\$?\{\w+\}/gs

/** Returns whether the check needs `programs` in its target. */
export function namesInstances ({ url }: Pick<HealthCheck, 'url'>): boolean {
  return [...placeholdersIn(url)].some((placeholder) => placeholder === 'name' || isList(placeholder))
}

/**
 * Returns at least one request.
 *
 * @throws PlaceholderError if a placeholder is in a wrong place, or the names do not fit
 */
export function healthRequests (check: Template, { ring, tenant, programs }: HealthTarget): HealthRequest[] {
  const used = placeholdersIn(check.url)
  const hasList = used.has('instances') || used.has('hosts')
  const groups = used.has('name') ? [...programs] : [[undefined, [...programs.values()].flat()] as const]
  const requests = groups.flatMap(([program, instances]) => {
    // In Prometheus, an empty name selects all series without the label.
    const named = instances.filter((instance) => (used.has('hosts') ? hostOf(instance) : instance) !== '')
    const list = [...new Set(used.has('instances') ? named : named.map(hostOf))]
    if (program === '' || (hasList && list.length === 0)) return []
    const urlOf = (part: string[]): string => (
      fill(check, { ring, tenant, name: program ?? '', instances: part, hosts: [...new Set(part.map(hostOf))] }))
    return shortUrls(hasList ? list : [], urlOf).map((url) => program === undefined ? { url } : { url, program })
  })
  if (requests.length === 0) throw new PlaceholderError('needs the names of instances, but no instance with the values has a name')
  if (requests.length > requestsMax) throw new PlaceholderError(`needs more than ${requestsMax} requests for these instances`)
  return requests
}

function placeholdersIn (text: string): Set<Placeholder> {
  return new Set([...text.matchAll(placeholders)].map(([, name]) => name as Placeholder))
}

/** The libraries and `run` name an instance HOST:PID:RANDOM, and `sync` names it HOST:PATH:HASH. */
function hostOf (instance: string): string {
  return instance.split(':', 1)[0]!
}

function shortUrls (list: string[], urlOf: (part: string[]) => string): string[] {
  const url = urlOf(list)
  if (url.length <= urlLengthMax || list.length <= 1) return [url]
  const size = Math.ceil(list.length / Math.ceil(url.length / (0.9 * urlLengthMax)))
  const parts = Array.from({ length: Math.ceil(list.length / size) }, (_, at) => list.slice(at * size, (at + 1) * size))
  return parts.flatMap((part) => shortUrls(part, urlOf))
}

function fill ({ url, type }: Template, names: Names): string {
  const { origin, pathname, search } = new URL(url)
  const path = pathname.replace(placeholders, (_, placeholder: Placeholder) => {
    if (isList(placeholder)) throw new PlaceholderError(`can have {${placeholder}} only in its query`)
    // Some servers decode a path before they resolve it.
    if (placeholder === 'name' && /^\.+$|[/\\]/.test(names.name)) {
      throw new PlaceholderError('has {name} in its path, but the name of a program has a slash or only dots')
    }
    return encode(names[placeholder])
  })
  const parameters = search.replace(/([^?&=]+)[^&]*/g, (parameter, key: string) => {
    if (namesInstances({ url: key })) throw new PlaceholderError('cannot have a placeholder in the name of a parameter')
    if (placeholdersIn(parameter).size === 0) return parameter
    if (type === 'prometheus') return `${key}=${encode(fillPromql([...new URLSearchParams(parameter).values()][0]!, names))}`
    return parameter.replace(placeholders, (_, placeholder: Placeholder) => (
      encode(isList(placeholder) ? patternOf(names[placeholder]) : names[placeholder])))
  })
  return origin + path + parameters
}

function fillPromql (query: string, names: Names): string {
  return query.replace(promqlTokens, (token, operator: string | undefined, literal: string | undefined) => {
    if (token.startsWith('#') || placeholdersIn(token).size === 0) return token
    // A raw string cannot contain every name, so it becomes a string with escapes.
    const quoted = literal?.startsWith('`') ? `"${escapeString(literal.slice(1, -1))}"` : literal ?? token
    return (operator ?? '') + quoted.replace(placeholders, (_, placeholder: Placeholder) => {
      if (placeholder === 'ring' || placeholder === 'tenant') return escapeString(names[placeholder])
      if (operator?.endsWith('~')) return escapeString(patternOf([names[placeholder]].flat()))
      if (placeholder === 'name' && operator !== undefined) return escapeString(names.name)
      const example = placeholder === 'name' ? 'job="{name}"' : `instance=~"{${placeholder}}"`
      throw new PlaceholderError(`can have {${placeholder}} only in a label matcher such as ${example}`)
    })
  })
}

function isList (placeholder: Placeholder): placeholder is 'instances' | 'hosts' {
  return placeholder === 'instances' || placeholder === 'hosts'
}

/** Returns a regular expression that matches only these names. */
function patternOf (names: string[]): string {
  return `(?:${names.map((name) => name.replace(/[\\.+*?()|[\]{}^$]/g, '\\$&')).join('|')})`
}

/** The result fits both kinds of quotes. Prometheus refuses a literal U+FFFD, which replaces a lone surrogate. */
function escapeString (text: string): string {
  return wellFormed(text).replace(/["'\\\p{Cc}\ufffd]/gu, (character) => (
    character === '\\' ? '\\\\' : `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`))
}

function encode (text: string): string {
  return encodeURIComponent(wellFormed(text)).replaceAll("'", '%27')
}

function wellFormed (text: string): string {
  return text.replace(/\p{Cs}/gu, '\ufffd')
}
