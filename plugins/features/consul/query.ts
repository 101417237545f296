import type { FastifyRequest } from 'fastify'
import { collectionBytesMax } from '../../../model/names.ts'
import { invalidField, Problem } from '../../../model/problem.ts'
import { flagsMax } from './flags.ts'

/** The path and the parameters of a request. Like Consul, the API ignores unknown parameters. */
export interface Query {
  path: string
  recurse: boolean
  keys: boolean
  raw: boolean
  stale: boolean
  separator: string
  /** 0 if the request does not block. */
  index: number
  waitSeconds: number
  cas: number | null
  flags: bigint
}

const defaultWaitSeconds = 300

/** Go accepts the micro sign and the Greek letter mu. */
const secondsByUnit: Record<string, number> = { ns: 1e-9, us: 1e-6, µs: 1e-6, μs: 1e-6, ms: 1e-3, s: 1, m: 60, h: 3600 }

/** @throws Problem INVALID_FIELD, CONSUL_UNSUPPORTED */
export function queryOf (request: FastifyRequest): Query {
  const { blockSecondsMax, keyBytesMax } = request.server.config
  const text = (name: string): string | undefined => parameterOf(request, name)
  const has = (name: string): boolean => text(name) !== undefined
  // `ack` would make `app.write` return before the write is applied.
  const unsupported = ['acquire', 'release', 'ack'].find(has) ??
    ['ns', 'partition'].find((name) => !['', 'default'].includes(text(name) ?? ''))
  if (unsupported !== undefined) throw new Problem('CONSUL_UNSUPPORTED', { feature: `the parameter ${unsupported}` })
  if (has('stale') && has('consistent')) throw invalidField('stale', 'cannot be combined with consistent')
  if (has('cas') && has('recurse') && request.method === 'DELETE') throw invalidField('cas', 'cannot be combined with recurse')
  const written = (request.params as { '*': string })['*']
  const path = written.replace(/^\/+/, '')
  // A script that deletes `$PREFIX/` with an empty variable deletes nothing in Consul.
  if (request.method === 'DELETE' && path === '' && written !== '') {
    throw invalidField('path', 'has only slashes after /v1/kv/. To delete all keys, remove them')
  }
  if (path.length > collectionBytesMax + 1 + keyBytesMax) throw invalidField('path', 'is longer than any key (CHANGEWELL_KEY_BYTES_MAX)')
  const index = text('index') || '0'
  return {
    path,
    recurse: has('recurse'),
    keys: has('keys'),
    raw: has('raw'),
    stale: has('stale'),
    // Consul also accepts this misspelling.
    separator: text('separator') ?? text('seperator') ?? '',
    // Spring Cloud Consul can send -1 for a prefix that it has not read yet.
    index: index === '-1' ? 0 : Number(unsigned('index', index)),
    waitSeconds: Math.min(secondsOf(text('wait') || '0') || defaultWaitSeconds, blockSecondsMax),
    cas: has('cas') && request.method !== 'GET' ? Number(unsigned('cas', text('cas')!)) : null,
    flags: request.method === 'PUT' ? unsigned('flags', text('flags') ?? '0') : 0n,
  }
}

/** Returns the token in the parameter `token` or in `X-Consul-Token`. Some clients send an empty token for none. */
export function tokenOf (request: FastifyRequest): string | undefined {
  return parameterOf(request, 'token') || request.headers['x-consul-token'] as string | undefined || undefined
}

function parameterOf ({ query }: FastifyRequest, name: string): string | undefined {
  const value = (query as Record<string, string | string[] | undefined>)[name]
  return Array.isArray(value) ? value[0] : value
}

function unsigned (name: string, text: string): bigint {
  if (/^\d{1,20}$/.test(text) && BigInt(text) <= flagsMax) return BigInt(text)
  throw invalidField(name, `must be an integer from 0 to ${flagsMax}`)
}

/** Parses a duration of the language Go, such as `1m30s`. Returns 0 for a negative duration. */
function secondsOf (signed: string): number {
  const duration = signed.replace(/^[-+](?=.)/, '')
  // Both signs for micro are escaped, because one such character would double the memory of the whole bundle.
  const parts = [...duration.matchAll(/(\d{1,20}(?:\.\d{0,20})?|\.\d{1,20})(ns|us|\u00b5s|\u03bcs|ms|s|m|h)/gy)]
  if (duration !== '0' && parts.map(([part]) => part).join('') !== duration) throw invalidField('wait', 'must be a duration, such as 30s or 5m')
  if (signed.startsWith('-')) return 0
  return parts.reduce((seconds, [, amount, unit]) => seconds + Number(amount) * secondsByUnit[unit!]!, 0)
}
