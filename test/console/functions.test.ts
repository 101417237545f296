import assert from 'node:assert/strict'
import { generateKeyPairSync } from 'node:crypto'
import { test } from 'tap'
import { excerptsOf } from '../../console/pages/compare/excerpts.ts'
import { familyOf as familyOfTenants } from '../../console/pages/compare/family.ts'
import { briefDifference } from '../../console/pages/changes/brief-difference.ts'
import { findService, rootsOf, servicesOf } from '../../console/api/services.ts'
import { parseExact } from '../../console/api/exact.ts'
import { fromMarkers, toMarkers } from '../../console/parts/text/invisible.ts'
import { splitLines } from '../../console/parts/text/split-lines.ts'
import { spansOf } from '../../console/parts/text/violations.ts'
import { membersOf } from '../../model/json/json-text.ts'
import { seal } from '../../model/sealed/cipher.ts'
import { hiddenText } from '../../model/sealed/format.ts'
import type { PublicKey } from '../../model/sealed/recipient.ts'
import fc from '../support/fast-check.ts'

const tenantsOf = (names: string[]) => names.map((name) => ({ name, ...name.endsWith('/early') && { ring: true as const } }))
const familyOf = (names: string[], tenant: string | null): string[] => familyOfTenants(tenantsOf(names), tenant)

const environmentsFirst = ['acme', 'acme/production', 'acme/staging', 'acme/production/early', 'acme/production/checkout/locks',
  'acme/production/checkout', 'acme/production/live-chat', 'acme/staging/checkout']

test('finds the services in both layouts, also among the tenants of one team', async (t) => {
  const found = (names: string[]) => Object.fromEntries(servicesOf(tenantsOf(names)).map((service) => (
    [service.id, [service.root, ...service.environments.map(({ tenant }) => tenant)]])))
  const checkout = [undefined, 'acme/staging/checkout', 'acme/production/checkout']
  t.strictSame(found(environmentsFirst), { 'acme/*/checkout': checkout, 'acme/*/live-chat': [undefined, 'acme/production/live-chat'] })
  t.strictSame(found(environmentsFirst.filter((name) => name.includes('checkout'))), { 'acme/*/checkout': checkout })
  const chat = ['acme/live-chat/qa', 'acme/live-chat/sandbox', 'acme/live-chat/production']
  t.strictSame(found(['acme', 'acme/live-chat', ...chat, 'acme/live-chat/production/eu', 'acme/products', 'shop', 'shop/locks']), {
    'acme/live-chat': ['acme/live-chat', ...chat], 'acme/products': ['acme/products'], shop: ['shop'],
  })
  t.strictSame(found(chat), { 'acme/live-chat': [undefined, ...chat] })
  const proxy = ['acme/staging-proxy/dev', 'acme/staging-proxy/production']
  t.strictSame(found([...chat, ...proxy]), { 'acme/live-chat': [undefined, ...chat], 'acme/staging-proxy': [undefined, ...proxy] })
  t.strictSame(Object.keys(found(['acme/prod-eu/checkout', 'acme/prod-eu/test'])), ['acme/*/checkout', 'acme/*/test'])
  const services = servicesOf(tenantsOf(environmentsFirst))
  t.strictSame(rootsOf(findService(services, 'acme/production/checkout/locks')!), checkout.slice(1))
  t.equal(findService(services, 'acme/production'), undefined)
})

test('compares a service with itself in the other environments', async (t) => {
  t.strictSame(familyOf(environmentsFirst, 'acme/production/checkout'), ['acme/staging/checkout', 'acme/production/checkout'])
  t.strictSame(familyOf(environmentsFirst, 'acme/production/live-chat'), ['acme/production/live-chat'])
  t.strictSame(familyOf(environmentsFirst, 'acme/production'), ['acme', 'acme/staging', 'acme/production'])
})

test('shortens a difference, and hides a value that gets sealed', async (t) => {
  const large = (value: number): string => JSON.stringify(Object.fromEntries([...'abcde'].map((name) => [name, value])))
  t.strictSame(briefDifference({ before: large(1), data: large(2) }), {
    lines: [...'abc'].map((field) => ({ field, before: '1', after: '2' })), note: '2 more',
  })
  t.strictSame(briefDifference({ before: '1' }).lines, [{ field: '', before: '1', after: undefined }])
  t.strictSame(briefDifference({ data: large(1) }), {
    lines: [...'abc'].map((field) => ({ field, before: undefined, after: '1' })), note: '2 more',
  })
  const flag = JSON.stringify({ state: 'ENABLED', variants: { on: true, off: false }, defaultVariant: 'off' })
  t.equal(briefDifference({ data: flag }).lines[0]!.after, 'flag, returns false')
  const publicKey = generateKeyPairSync('ec', { namedCurve: 'P-256' }).publicKey.export({ format: 'jwk' }) as PublicKey
  const data = await seal('"hunter2"', { collection: 'env', key: 'PASSWORD' }, [{ name: 'web', publicKey }])
  t.strictSame(briefDifference({ before: '"hunter2"', data }).lines, [{ field: '', before: `"${hiddenText}"`, after: 'sealed for web' }])
})

test('chooses the environments around a tenant as columns', async (t) => {
  const names = ['a', 'b', 'b/eu', 'b/prod', 'b/prod/canary', 'b/qa', 'c']
  for (const tenant of [null, 'b', 'b/prod']) t.strictSame(familyOf(names, tenant), ['b', 'b/qa', 'b/eu', 'b/prod'])
  t.strictSame(familyOf(names, 'b/prod/canary'), ['b/prod', 'b/prod/canary'])
  const services = ['a', 'a/billing', 'a/billing/prod', 'a/products', 'a/products/prod', 'a/products/qa']
  t.strictSame(familyOf(services, 'a/products'), ['a/products', 'a/products/qa', 'a/products/prod'], 'a service has its environments')
  t.strictSame(familyOf(['b/prod', 'b/qa'], null), ['b/qa', 'b/prod'], 'the parent is not readable')
  t.strictSame(familyOf([...'abcdefg'], 'g'), [...'abcdg'], 'the chosen tenant has a column')
})

test('shows a difference between values that differ only in order or in a repeated name', async (t) => {
  for (const values of [['{"a":1,"b":2}', '{"b":2,"a":1}'], ['{"a":1,"a":2}', '{"a":2}'], ['"a\\nb"', '"b\\na"'], ['{}', '{"a":{}}'], ['1', '"1"']]) {
    const [first, second] = excerptsOf(values)
    t.strictNotSame(first!.lines, second!.lines, values.join(' and '))
  }
})

function * valuesIn (value: unknown, pointer = ''): Generator<[string, unknown]> {
  yield [pointer, value]
  if (typeof value !== 'object' || value === null) return
  for (const [name, member] of Object.entries(value)) yield * valuesIn(member, `${pointer}/${name.replaceAll('~', '~0').replaceAll('/', '~1')}`)
}

test('finds the value and the line of each JSON Pointer', async (t) => {
  const stringUnit = fc.constantFrom(...'a~/"\\,:[]{}\n\u202e')
  fc.assert(fc.property(fc.jsonValue({ stringUnit }), fc.nat(2), (value, indent) => {
    const text = toMarkers(JSON.stringify(value, null, indent))
    for (const [pointer, found] of valuesIn(value)) {
      const [span, missing] = spansOf(text, [pointer, `${pointer}/missing`])
      const json = JSON.stringify(found)
      assert.equal(fromMarkers(text.slice(span!.start, span!.end)), /^[[{]/.test(json) ? json[0] : json)
      assert.equal(span!.line, text.slice(0, span!.start).split('\n').length)
      assert.equal(missing, span)
    }
  }), { numRuns: 200 })
  t.pass()
})

test('keeps the text of each value in a response', async (t) => {
  const hard = fc.constantFrom('12345678901234567890.0', '{"data":1,"data":{"before":[]}}', '",\\"data\\":}]"', '"\\\\"', '{}')
  const value = fc.oneof(hard, fc.json())
  fc.assert(fc.property(value, value, fc.oneof(hard, fc.string()), (before, data, key) => {
    const change = `{"before":${before},"key":${JSON.stringify(key)},"data":${data}}`
    assert.deepEqual(parseExact(`{"changes":[${change},{}],"next":7}`), { changes: [{ before, key, data }, {}], next: 7 })
    assert.deepEqual([...membersOf(change)], [['before', before], ['key', JSON.stringify(key)], ['data', data]])
  }))
  t.strictSame(membersOf('{}'), new Map())
  t.throws(() => membersOf('{"a":1,"\\u0061":2}'), /appears twice/)
})

test('marks the changed words of a line, and keeps its text', async (t) => {
  t.strictSame(splitLines([' {', '-"ms": 800,', '+"ms": 8000,']).map(({ changed }) => changed), ['', '800', '8000'])
  const line = fc.tuple(fc.constantFrom(...'-+ '), fc.string({ unit: fc.constantFrom(...'a1 \r😀') })).map((parts) => parts.join(''))
  fc.assert(fc.property(fc.array(line), (lines) => {
    assert.deepEqual(splitLines(lines).map(({ sign, start, changed, end }) => sign + start + changed + end), lines)
  }))
})
