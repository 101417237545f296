/*
 * Fills in the placeholders of a health check. Readers choose the names of programs and instances,
 * and the request carries an administrator's credentials. So these names are allowed only in places
 * where they can be escaped.
 */
import type { HealthCheck, HealthTarget } from '../../../../model/rollout-record.ts'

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

/** Tools that encode a query also encode the braces. */
const openingBrace = /(?:\{|%7[Bb])/.source
const closingBrace = /(?:\}|%7[Dd])/.source

/** In `label_replace`, `${name}` refers to a group, and is not a placeholder. */
const notAfterDollar = `(?<!(?:\\$|%24)${openingBrace})`

/** Captures the name of the placeholder. */
const placeholders = new RegExp(
  `${openingBrace}(ring|tenant|${notAfterDollar}(?:name|instances|hosts))${closingBrace}`, 'g')

/** See https://prometheus.io/docs/prometheus/latest/querying/basics/ */
const promql = {
  comment: /#[^\r\n]*/.source,
  operator: /=~|!~|=/.source,
  string: /"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|`[^`]*`/.source,
  barePlaceholder: /\$?\{\w+\}/.source,
}

/** For a string, captures the operator of its label matcher, and the string with its quotes. */
const promqlTokens = new RegExp([
  promql.comment,
  `(?:(${promql.operator})\\s*)?(${promql.string})`,
  promql.barePlaceholder,
].join('|'), 'gs')

/** Returns whether the check needs `programs` in its target. */
export function namesInstances ({ url }: Pick<HealthCheck, 'url'>): boolean {
  const used = placeholdersIn(url)
  return used.has('name') || hasList(used)
}

/**
 * Returns at least one request.
 *
 * @throws PlaceholderError if a placeholder is in a wrong place, or the names do not fit
 */
export function healthRequests (check: Template, target: HealthTarget): HealthRequest[] {
  const used = placeholdersIn(check.url)
  const requests: HealthRequest[] = []
  if (used.has('name')) {
    for (const [program, instances] of target.programs) {
      // In Prometheus, an empty name selects all series without the label.
      if (program === '') continue
      const urls = urlsOf(check, used, target, program, instances)
      for (const url of urls) requests.push({ url, program })
    }
  } else {
    const instances = [...target.programs.values()].flat()
    for (const url of urlsOf(check, used, target, '', instances)) requests.push({ url })
  }

  if (requests.length === 0) {
    throw new PlaceholderError(
      'needs the names of instances, but no instance with the values has a name')
  }
  if (requests.length > requestsMax) {
    throw new PlaceholderError(`needs more than ${requestsMax} requests for these instances`)
  }
  return requests
}

/**
 * Returns the URLs that together ask about some instances. Returns none if the check needs their
 * names, and they have none.
 *
 * @param name the name of their program, if the check uses it
 */
function urlsOf (
  check: Template, used: Set<Placeholder>, target: HealthTarget, name: string, instances: string[]
): string[] {
  function urlOf (part: string[]): string {
    const hosts = [...new Set(part.map(hostOf))]
    return fill(check, { ring: target.ring, tenant: target.tenant, name, instances: part, hosts })
  }

  if (!hasList(used)) return [urlOf([])]
  const list = listOf(instances, used)
  if (list.length === 0) return []
  return shortUrls(list, urlOf)
}

/** Returns the distinct instances, or only their hosts if the check needs no more. */
function listOf (instances: string[], used: Set<Placeholder>): string[] {
  const list = new Set<string>()
  for (const instance of instances) {
    const host = hostOf(instance)
    // In Prometheus, an empty name selects all series without the label.
    const hasEmptyName = used.has('hosts') ? host === '' : instance === ''
    if (!hasEmptyName) list.add(used.has('instances') ? instance : host)
  }
  return [...list]
}

function placeholdersIn (text: string): Set<Placeholder> {
  return new Set([...text.matchAll(placeholders)].map(([, name]) => name as Placeholder))
}

/** The libraries and `run` name an instance HOST:PID:RANDOM. `sync` names it HOST:PATH:HASH. */
function hostOf (instance: string): string {
  return instance.split(':', 1)[0]!
}

/** Divides a list until the URL of each part is short enough, or has only one name. */
function shortUrls (list: string[], urlOf: (part: string[]) => string): string[] {
  const url = urlOf(list)
  if (url.length <= urlLengthMax || list.length <= 1) return [url]
  // The names differ in length, so the parts leave a tenth of the limit unused.
  const partCount = Math.ceil(url.length / (0.9 * urlLengthMax))
  const partSize = Math.ceil(list.length / partCount)
  const urls: string[] = []
  for (let start = 0; start < list.length; start += partSize) {
    const part = list.slice(start, start + partSize)
    for (const shortUrl of shortUrls(part, urlOf)) urls.push(shortUrl)
  }
  return urls
}

function fill ({ url, type }: Template, names: Names): string {
  const { origin, pathname, search } = new URL(url)
  const path = fillPath(pathname, names)
  const parameters = search.replace(/([^?&=]+)[^&]*/g, (parameter, key: string) => (
    fillParameter(parameter, key, type, names)))
  return origin + path + parameters
}

function fillPath (path: string, names: Names): string {
  return path.replace(placeholders, (_, placeholder: Placeholder) => {
    if (isList(placeholder)) {
      throw new PlaceholderError(`can have {${placeholder}} only in its query`)
    }
    // Some servers decode a path before they resolve it.
    const canLeaveSegment = placeholder === 'name' && /^\.+$|[/\\]/.test(names.name)
    if (canLeaveSegment) {
      throw new PlaceholderError(
        'has {name} in its path, but the name of a program has a slash or only dots')
    }
    return encode(names[placeholder])
  })
}

/** @param parameter the encoded text `key=value` */
function fillParameter (
  parameter: string, key: string, type: Template['type'], names: Names
): string {
  if (namesInstances({ url: key })) {
    throw new PlaceholderError('cannot have a placeholder in the name of a parameter')
  }
  if (placeholdersIn(parameter).size === 0) return parameter
  if (type === 'prometheus') {
    const [query] = new URLSearchParams(parameter).values()
    return `${key}=${encode(fillPromql(query!, names))}`
  }
  return parameter.replace(placeholders, (_, placeholder: Placeholder) => {
    if (isList(placeholder)) return encode(patternOf(names[placeholder]))
    return encode(names[placeholder])
  })
}

function fillPromql (query: string, names: Names): string {
  return query.replace(promqlTokens, (token, operator?: string, literal?: string) => {
    const isComment = token.startsWith('#')
    if (isComment || placeholdersIn(token).size === 0) return token
    const text = literal === undefined ? token : withEscapes(literal)
    const filled = text.replace(placeholders, (_, placeholder: Placeholder) => (
      escapeString(promqlValueOf(placeholder, operator, names))))
    return (operator ?? '') + filled
  })
}

/** A raw string cannot contain every name, so it becomes a string with escapes. */
function withEscapes (literal: string): string {
  const isRaw = literal.startsWith('`')
  return isRaw ? `"${escapeString(literal.slice(1, -1))}"` : literal
}

/** @param operator undefined if the placeholder is not in a label matcher */
function promqlValueOf (
  placeholder: Placeholder, operator: string | undefined, names: Names
): string {
  // Readers do not choose these names, so they are allowed everywhere.
  if (placeholder === 'ring' || placeholder === 'tenant') return names[placeholder]

  const takesPattern = operator === '=~' || operator === '!~'
  if (takesPattern) return patternOf(isList(placeholder) ? names[placeholder] : [names.name])
  if (placeholder === 'name' && operator !== undefined) return names.name

  const example = placeholder === 'name' ? 'job="{name}"' : `instance=~"{${placeholder}}"`
  throw new PlaceholderError(`can have {${placeholder}} only in a label matcher such as ${example}`)
}

function hasList (used: Set<Placeholder>): boolean {
  return used.has('instances') || used.has('hosts')
}

function isList (placeholder: Placeholder): placeholder is 'instances' | 'hosts' {
  return placeholder === 'instances' || placeholder === 'hosts'
}

/** Returns a regular expression that matches only these names. */
function patternOf (names: string[]): string {
  return `(?:${names.map((name) => name.replace(/[\\.+*?()|[\]{}^$]/g, '\\$&')).join('|')})`
}

/**
 * The result fits both kinds of quotes. Prometheus refuses a literal U+FFFD, which replaces a lone
 * surrogate.
 */
function escapeString (text: string): string {
  return wellFormed(text).replace(/["'\\\p{Cc}\ufffd]/gu, (character) => {
    if (character === '\\') return '\\\\'
    const hex = character.charCodeAt(0).toString(16)
    return `\\u${hex.padStart(4, '0')}`
  })
}

function encode (text: string): string {
  return encodeURIComponent(wellFormed(text)).replaceAll("'", '%27')
}

function wellFormed (text: string): string {
  return text.replace(/\p{Cs}/gu, '\ufffd')
}
