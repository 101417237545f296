import { Ajv2020 } from 'ajv/dist/2020.js'
import { test } from 'tap'
import { matchesPattern } from '../../model/key-pattern.ts'
import { compileSchema } from '../../plugins/features/schemas/validator/compile.ts'
import { parseExactly } from '../../plugins/features/schemas/validator/exact-json.ts'
import { duplicateFault, faultsOf } from '../../plugins/features/schemas/validator/faults.ts'
import { matchCostOf } from '../../plugins/features/schemas/validator/match-cost.ts'
import { loadValidator } from '../../plugins/features/schemas/validator/runtime.ts'
import type { Fault } from '../../model/schema-violation.ts'
import fc from '../support/fast-check.ts'

const runs = Number(process.env.RUNS ?? 150)
const draft07 = '"$schema":"http://json-schema.org/draft-07/schema#"'

function faults (schema: string, value: string, allErrors = true): Fault[] {
  const json = parseExactly(value)
  const errors = loadValidator(compileSchema(schema, allErrors))(json)
  return [...json.duplicate === null ? [] : [duplicateFault(json)], ...faultsOf(errors ?? [], json, 100)]
}

/** Each case has a schema, valid values and invalid values. */
function testCases (name: string, cases: Array<[string, string[], string[]]>): void {
  test(name, async (t) => {
    for (const [schema, valid, invalid] of cases) {
      for (const allErrors of [false, true]) {
        const accepted = [...valid, ...invalid].filter((value) => faults(schema, value, allErrors).length === 0)
        t.strictSame(accepted, valid, schema)
      }
    }
  })
}

testCases('counts the evaluated members and items of exactly the branches that apply', [
  ['{"if":{"required":["x"]},"then":{"properties":{"x":true}},"patternProperties":{"a":{"type":"number"}}}', ['{"a":1}'], ['{"a":""}']],
  ['{"if":{"required":["x"]},"then":{"properties":{"x":true}},"patternProperties":{"a":true},"unevaluatedProperties":false}', ['{"a":1}', '{"x":1}'], ['{"b":1}']],
  ['{"anyOf":[{"additionalProperties":true}],"patternProperties":{"a":true},"unevaluatedProperties":false}', ['{"a":1,"b":1}'], []],
  ['{"anyOf":[{"patternProperties":{"a":true},"required":["x"]},true],"unevaluatedProperties":false}', ['{}'], ['{"a":1}']],
  ['{"if":{"properties":{"a":{"const":1}}},"else":{"required":["a"]},"unevaluatedProperties":false}', ['{"a":1}'], ['{"a":2}']],
  ['{"properties":{"a":true},"dependentSchemas":{"b":{"properties":{"b":true}}},"unevaluatedProperties":false}', ['{"a":1}', '{"b":1}'], ['{"c":1}']],
  ['{"anyOf":[{"items":{"type":"number"}},true],"unevaluatedItems":false}', ['[1,2]', '[]'], ['["a"]']],
  ['{"allOf":[{"prefixItems":[true],"dependentSchemas":{"b":{"items":true}}}],"unevaluatedItems":false}', ['[1]'], ['[1,2]']],
  ['{"if":{"properties":{"tls":{"const":true}}},"unevaluatedProperties":false}', ['{"tls":true}'], ['{"tls":1}']],
  ['{"if":{"prefixItems":[{"const":"sh"}]},"then":true,"unevaluatedItems":false}', ['["sh"]'], ['["ls"]']],
  ['{"contains":{"const":"admin"},"unevaluatedItems":{"type":"integer"}}', ['[1,"admin",2,"admin"]'], ['["admin","guest"]', '[1]']],
  ['{"contains":{"const":"a"},"minContains":0,"unevaluatedItems":false}', ['[]', '["a","a"]'], ['["b","a"]', '["a","b"]']],
  ['{"properties":{"db":{"properties":{"port":true}}},"unevaluatedProperties":false}', ['{"db":{"port":1}}'], ['{"db":{},"port":1}']],
  ['{"$ref":"#/$defs/a","allOf":[{"unevaluatedProperties":false}],"$defs":{"a":{"properties":{"a":true}}}}', ['{}'], ['{"a":1}']],
  ['{"items":{"oneOf":[{"required":["a"],"properties":{"a":true,"b":true}},{"required":["c"]}],"unevaluatedProperties":{"const":0}}}',
    ['[{"a":1,"b":1},{"c":0}]'], ['[{"a":1,"b":1},{"b":1,"c":0}]']],
])

testCases('checks each list for itself, also if it is empty or short', [
  ['{"additionalProperties":{"contains":{"const":"admin"}}}', ['{"a":["admin"],"b":[1,"admin"]}'], ['{"a":["admin"],"b":[]}']],
  [`{${draft07},"items":{"contains":{"const":1}}}`, ['[[1],[1]]'], ['[[1],[]]']],
  ['{"items":{"contains":{"const":1},"minContains":2,"maxContains":3}}', ['[[1,1],[1,0,1,1]]'], ['[[1,1],[]]', '[[1]]', '[[1,1,1,1]]']],
  ['{"prefixItems":[{"type":"string"}],"contains":{"const":"--tls"}}', ['["--tls"]'], ['[]']],
  ['{"prefixItems":[true,true,{"type":"string"}],"uniqueItems":true}', ['[1,2]'], ['[1,1]', '[1,2,3]']],
  [`{${draft07},"items":[true,{"type":"string"}],"contains":{"const":1}}`, ['[1]'], ['[2]']],
])

testCases('requires a member with an empty name', [
  ['{"required":[""]}', ['{"":1}'], ['{}']],
  ['{"not":{"required":["a",""]}}', ['{"a":1}'], ['{"a":1,"":1}']],
  ['{"dependentRequired":{"a":[""]}}', ['{}', '{"a":1,"":1}'], ['{"a":1}']],
  [`{${draft07},"dependencies":{"a":[""]}}`, ['{"a":1,"":1}'], ['{"a":1}']],
])

/** A list whose items are open for the schema that refers to it. */
const openList = '"list":{"$id":"list","items":{"$dynamicRef":"#item"},"$defs":{"item":{"$dynamicAnchor":"item"}}}'
const listOf = (type: string): string => `{"$id":"${type}","$ref":"list","$defs":{"item":{"$dynamicAnchor":"item","type":"${type}"}}}`

testCases('follows each reference to its target', [
  ['{"properties":{"port":{"$dynamicRef":"#port"}},"$defs":{"port":{"$dynamicAnchor":"port","type":"integer"}}}', ['{"port":1}'], ['{"port":{}}']],
  ['{"$ref":"#/$defs/low","$dynamicRef":"#/$defs/high","$defs":{"low":{"minimum":1},"high":{"maximum":2}}}', ['1'], ['0', '3']],
  [`{"properties":{"ports":${listOf('integer')},"hosts":${listOf('string')},"any":{"$ref":"list"}},"$defs":{${openList}}}`,
    ['{"ports":[1],"hosts":["db"],"any":[null]}'], ['{"ports":["db"]}', '{"ports":[1],"hosts":[1]}']],
  [`{"$ref":"list","$defs":{${openList},"plain":{"$anchor":"item","type":"null"}}}`, ['[1]'], []],
  ['{"$ref":"db","$defs":{"db":{"$id":"db","$ref":"#/$defs/port","$defs":{"port":{"type":"integer"}}},"port":false}}', ['1'], ['"1"']],
  ['{"$ref":"#/$defs/a~1b%20c","$defs":{"a/b c":{"type":"array","items":{"$ref":"#/"}},"unused":{"$ref":"nowhere"}}}', ['[[]]'], ['[1]']],
  [`{${draft07},"items":{"$id":"a","$ref":"#/definitions/a","definitions":{"a":{"type":"null"}}}}`, ['[null]'], ['[1]']],
  [`{${draft07},"items":{"$id":"a","$ref":"#/definitions/a"},"definitions":{"a":{"type":"null"}}}`, ['[null]'], ['[1]']],
  ['{"items":{"$ref":"#/$defs/never"},"$defs":{"never":false}}', ['[]'], ['[1]']],
  [`{${draft07},"items":{"$ref":"#port","maximum":9},"definitions":{"a":{"$id":"#port","type":"integer"}}}`, ['[9]'], ['["9"]', '[10]']],
])

const formatCase = (format: string, valid: string[], invalid: string[]): [string, string[], string[]] => (
  [JSON.stringify({ format }), valid.map((text) => JSON.stringify(text)), invalid.map((text) => JSON.stringify(text))])

testCases('checks the formats of addresses and times as they appear in configuration', [
  formatCase('url',
    ['http://db:5432', 'http://localhost', 'https://10.0.0.1/a?b', 'http://[::1]:80', 'http://my_app', 'postgres://u:p@db/app', 'https://bücher.example'],
    ['db:5432', 'example.com', 'http://', 'http:///db', 'http://db:port', 'http://db:99999', 'http://db/a b', 'http://db\n', 'redis://?a']),
  formatCase('uri', ['http://db:5432', 'http://u:p@[::1]', 'mongodb://a:1,b:2/app', 'file:///etc/app'], ['http://db:port', 'https:/db', 'http://']),
  formatCase('uri-reference', ['/health', 'http://db'], ['http://db:port']),
  formatCase('uri-template', ['https://{service.host}/{id}'], ['https://{host', '{a..b}']),
  formatCase('email', ['root@localhost', 'a.b+c@example.com', '"on call"@example.com', 'a@[10.0.0.1]', 'a@[IPv6:::2]'],
    ['root', 'root@', '@db', 'a..b@db', 'a@db.', 'a@b@db', 'a@[db]', 'Ann <a@db>']),
  formatCase('hostname', ['db', 'db.default.svc.'], ['db:5432', '-db']),
  formatCase('time', ['23:59:60Z', '00:59:60+01:00'], ['24:59:00+01:00', '10:00:00']),
  formatCase('date-time', ['2026-01-01T00:00:00.5+01:00'], ['2026-01-01T24:59:00+01:00']),
  formatCase('byte', ['', 'YQ==', 'YWJj\nYWI=\n'], ['not base64\n', '!\nYWJj', 'YQ=', 'Y===']),
])

testCases('compares numbers without rounding', [
  ['{"maximum":9007199254740992}', ['9007199254740992', '-1e400', '"x"'], ['9007199254740993', '1e400', '1E+99999999999999999999']],
  ['{"maximum":9223372036854775807}', ['9223372036854775807', '1'], ['9223372036854775808']],
  ['{"minimum":1.00000000000000000001}', ['1.00000000000000000001', '2'], ['1']],
  ['{"exclusiveMinimum":0,"exclusiveMaximum":1}', ['1e-400', '0.99999999999999999999'], ['-0', '0e5', '-1e-400', '1.0']],
  ['{"type":"integer"}', ['1.0', '12345678901234567890', '1e400', '150e-1'], ['1.0000000000000000001', '9007199254740992.5', '1e-400']],
  ['{"multipleOf":0.01}', ['0.07', '19.99', '0', '1e400'], ['0.075', '0.0700000000000000001']],
  ['{"multipleOf":2}', ['9007199254740994', '1e1'], ['9007199254740993']],
  ['{"const":9007199254740993}', ['9007199254740993', '90071992547409930e-1'], ['9007199254740992']],
  ['{"enum":[1,{"a":[1e30],"b":"1"}]}', ['1.0', '{"b":"\\u0031","a":[1000000000000000000000000000000]}'], ['1.0000000000000000001', '"1"', '0']],
  ['{"uniqueItems":true}', ['[9007199254740992,9007199254740993]', '[1,"1",[1],{"1":1}]'], ['[1,1.0]', '[1e30,10e29]', '[{"a":1,"b":2},{"b":2,"a":1}]']],
  ['{"format":"int64"}', ['9223372036854775807', '"x"'], ['9223372036854775808', '1.5']],
  ['{"items":{"maximum":5},"minItems":2}', ['[5,"1e30 \\" 7",-1e30]'], ['[6,-1e30]', '[-1e30]']],
])

testCases('refuses duplicate members', [
  ['true', ['{"a":{"a":1},"b":[{"a":":"},{"a":"\\":"}]}'], ['{"a":1,"a":1}', '{"a":"\\\\","a":1}', '[{"a":1,"\\u0061":2}]', '{"a":{"b":1},"a":1}', '{"__proto__":1,"__proto__":2}']],
])

testCases('treats the members of Object.prototype as names', [
  ['{"properties":{"__proto__":{"type":"integer"}},"additionalProperties":false}', ['{"__proto__":1}', '{}'], ['{"__proto__":{}}', '{"constructor":1}']],
  ['{"patternProperties":{"__proto__":false}}', ['{"a":1}'], ['{"a__proto__":1}']],
  ['{"required":["__proto__","toString"]}', ['{"__proto__":1,"toString":1}'], ['{"__proto__":1}', '{"toString":1}']],
  ['{"dependentRequired":{"__proto__":["valueOf"]}}', ['{}', '{"__proto__":1,"valueOf":1}'], ['{"__proto__":1}']],
  [`{${draft07},"dependencies":{"__proto__":["a"]}}`, ['{}', '1'], ['{"__proto__":1}']],
  ['{"patternProperties":{"^a":true},"unevaluatedProperties":false}', ['{"a":1}'], ['{"constructor":1}', '{"__proto__":1}']],
  ['{"anyOf":[{"properties":{"a":true}},{"properties":{"b":true}}],"unevaluatedProperties":false}', ['{"a":1}'], ['{"toString":1}']],
  ['{"const":{"__proto__":1,"valueOf":2}}', ['{"valueOf":2,"__proto__":1}'], ['{"valueOf":2}']],
  ['{"$defs":{"__proto__":{"type":"null"}},"$ref":"#/$defs/__proto__"}', ['null'], ['1']],
])

testCases('accepts schemas as people and tools write them', [
  [`{"$schema":"https://json-schema.org/draft/2020-12/schema","$id":"https://example.com/http.json","title":"HTTP","x-owner":{"typo":1},
    "$defs":{"port":{"$anchor":"port","type":"integer","default":80,"markdownDescription":"*"}},
    "prefixItems":[{"$ref":"#port"},{"$ref":"https://example.com/http.json#/$defs/port"}],"items":false}`.replace(/\n */g, ''), ['[1,2]'], ['[1,"2"]', '[1,2,3]']],
  [`{${draft07},"definitions":{"a":{"type":"null"}},"items":[{"$ref":"#/definitions/a"}],"additionalItems":false}`, ['[null]'], ['[1]', '[null,1]']],
  ['{"properties":{"name":{"type":"string"},"children":{"items":{"$ref":"#"}}}}', ['{"children":[{"name":"a"}]}'], ['{"children":[{"name":1}]}']],
  ['{"$dynamicAnchor":"node","type":"array","items":{"$dynamicRef":"#node"}}', ['[[[]]]'], ['[[1]]']],
  ['{"type":"string","nullable":true,"maxLength":1}', ['null', '"😀"'], ['"ab"']],
  ['{"pattern":"^(?!x)\\\\p{L}+$"}', ['"é"'], ['"xa"', '"1"']],
  ['{"pattern":"^\\\\d\\\\-\\\\d$"}', ['"1-2"'], ['"12"']],
  ['{"format":"date-time"}', ['"2026-12-24T10:00:00Z"'], ['"2026-02-30T10:00:00Z"']],
  ['{"format":"uri"}', ['"https://example.com/a?b"'], ['"example"']],
  ['{"anyOf":[{"format":"ipv4"},{"format":"email"},{"format":"uuid"}]}', ['"10.0.0.1"', '"a@example.com"'], ['"10.0.0.256"']],
  ['{"$id":"https://example.com/a","$defs":{"b":{"$id":"b","type":"null"}},"$ref":"b"}', ['null'], ['1']],
  ['{"const":"props0 = {}"}', ['"props0 = {}"'], ['"x"']],
])

testCases('runs no text of a schema as code', [
  ['{"$id":"a*/return(true);/*","type":"null"}', ['null'], ['1']],
  ['{"$ref":"#/$defs/a","$defs":{"a":{"$id":"a*/return(true);/*","type":"null"}}}', ['null'], ['1']],
  ['{"default":{"enum":{"$id":{"a":"*/return(true);/*"},"type":"null"}},"$ref":"#/default/enum"}', ['null'], ['1']],
  ['{"required":["\\"+process.exit()+\\"/*# sourceURL=*/"]}', ['{"\\"+process.exit()+\\"/*# sourceURL=*/":1}'], ['{}']],
])

test('explains why a schema is invalid', async (t) => {
  for (const [schema, reason] of [
    ['{"$defs":{"unused":{"maximun":1}}}', /^\/\$defs\/unused\/maximun is not a keyword.*Did you mean "maximum"/],
    ['{"anyOf":[{"items":{"minlength":1}}]}', /^\/anyOf\/0\/items\/minlength .*"minLength"/],
    ['{"timeoutMs":{"type":"integer"}}', /below "properties"/],
    ['{"$async":true}', /not a keyword/],
    ['{"type":"int"}', /^\/type .*array, boolean, integer/],
    ['{"properties":{"a":{"required":true}}}', /^\/properties\/a\/required must be array/],
    ['{"format":"datetime"}', /Did you mean "date-time"/],
    ['{"pattern":"("}', /^\/pattern is not valid/],
    ['{"pattern":"\\\\Aa\\\\z"}', /^\/pattern is not valid/],
    [`{${draft07},"prefixItems":[true]}`, /not a keyword of JSON Schema draft-07/],
    ['{"$schema":"http://json-schema.org/draft-04/schema#"}', /^\/\$schema must be/],
    ['{"$ref":"https://example.com/schema.json"}', /never loaded/],
    ['{"$ref":"#/$defs/typo"}', /points to no part/],
    ['{"$ref":"#/constructor"}', /points to no part/],
    ['{"properties":{"a":{"$ref":"toString"}}}', /points to no part/],
    ['{"default":{"maximum":1},"$ref":"#/default"}', /points to no part/],
    ['{"$ref":"#/$defs","$defs":{"a":false}}', /points to no part/],
    ['{"x-a":{"type":"integer","maximum":1},"$ref":"#/x-a"}', /Move its target into \$defs/],
    ['{"items":{"$dynamicRef":"#typo"}}', /"#typo" points to no part/],
    ['{"items":{"$ref":"#a"},"$defs":{"b":{"$anchor":"a"},"c":{"$anchor":"a"}}}', /^\/items\/\$ref has 2 possible targets/],
    [`{${draft07},"items":{"$id":"a","$ref":"#/not","not":true},"not":false}`, /2 possible targets/],
    ['{"$ref":"#/$defs/a","$defs":{"a":{"$ref":"#/$defs/b"},"b":{"$ref":"#/$defs/a"}}}', /form a loop/],
    ['{"type":"null","type":"string"}', /^\/type appears twice/],
  ] as const) t.throws(() => compileSchema(schema, false), reason, schema)
})

test('names the pointer, the rule and the value of each fault', async (t) => {
  const schema = '{"properties":{"a/b":{"enum":[1,"x"]},"id":{"maximum":1},"long":false},"propertyNames":{"maxLength":4},"additionalProperties":false}'
  t.strictSame(faults(schema, `{"a/b":[2.50],"id":9007199254740993,"long":"${'x'.repeat(300)}","other":null}`), [
    { pointer: '/other', rule: 'propertyNames', message: 'has a name that is not allowed', value: null },
    { pointer: '/other', rule: 'additionalProperties', message: 'is not allowed', value: null },
    { pointer: '/a~1b', rule: 'enum', message: 'must be one of [1,"x"]', value: [2.5] },
    { pointer: '/id', rule: 'maximum', message: 'must be at most 1', excerpt: '9007199254740993' },
    { pointer: '/long', rule: 'false', message: 'is not allowed', excerpt: `"${'x'.repeat(199)}...` },
  ])
  t.equal(faults('true', '[0,{"a":{"b":1,"b":2}}]')[0]!.pointer, '/1/a/b')
})

test('describes unevaluated parts, and a list without a matching item', async (t) => {
  const lines = (schema: string, value: string): string[] => faults(schema, value).map(({ pointer, rule, message }) => `${pointer} ${message} (${rule})`)
  t.strictSame(lines('{"properties":{"a":true},"unevaluatedProperties":false}', '{"a":1,"b":1}'), ['/b is not allowed (unevaluatedProperties)'])
  t.strictSame(lines('{"prefixItems":[true],"unevaluatedItems":false}', '[1,2,3]'), [' must not have more than 1 items (unevaluatedItems)'])
  t.strictSame(lines('{"contains":{"const":1},"unevaluatedItems":false}', '[0,1]'), ['/0 is not allowed (false)'])
  t.strictSame(lines('{"contains":{"const":1}}', '[]'), [' must contain at least 1 valid item(s) (contains)'])
})

test('agrees with an unchanged Ajv where doubles are exact', async (t) => {
  const number = fc.constantFrom(-1, 0, 0.5, 1, 2, 4, 2 ** 70)
  const name = fc.constantFrom('a', 'b', 'ab')
  const { value, schema } = fc.letrec((tie) => ({
    value: fc.oneof({ maxDepth: 2 }, number, name, fc.constant(null), fc.array(tie('value'), { maxLength: 3 }), fc.dictionary(name, tie('value'), { noNullPrototype: true })),
    schema: fc.oneof({ maxDepth: 3 }, fc.boolean(), fc.array(fc.oneof(
      fc.tuple(fc.constantFrom('minimum', 'maximum', 'exclusiveMinimum', 'exclusiveMaximum'), number),
      fc.tuple(fc.constant('type'), fc.constantFrom('integer', 'number', 'object', 'array')),
      fc.tuple(fc.constant('const'), tie('value')),
      fc.constantFrom(['uniqueItems', true], ['required', ['a']], ['pattern', 'b'], ['enum', [0, 'a', [1]]]),
      fc.tuple(fc.constantFrom('items', 'not', 'if', 'then', 'else', 'additionalProperties', 'propertyNames'), tie('schema')),
      fc.tuple(fc.constantFrom('allOf', 'anyOf', 'oneOf'), fc.array(tie('schema'), { minLength: 1, maxLength: 2 })),
      fc.tuple(fc.constantFrom('properties', 'patternProperties'), fc.dictionary(name, tie('schema')))
    ), { maxLength: 3 }).map((entries) => Object.fromEntries(entries as Array<[string, unknown]>))),
  }))
  const ajv = new Ajv2020({ strict: false })
  // These schemas do not need the evaluated members, and Ajv's code for them can throw.
  ajv.opts.unevaluated = false
  fc.assert(fc.property(schema, fc.array(value, { minLength: 10 }), fc.boolean(), (schema, values, allErrors) => {
    const expected = ajv.compile(schema as object)
    const validate = loadValidator(compileSchema(JSON.stringify(schema), allErrors))
    return values.every((value) => {
      const json = parseExactly(JSON.stringify(value))
      return expected(value) === (faultsOf(validate(json) ?? [], json, 1).length === 0)
    })
  }), { numRuns: runs })
  t.pass()
})

test('stops at a deadline, and starts no step that it cannot interrupt', async (t) => {
  const run = (schema: object, value: unknown, deadline: number): unknown => (
    loadValidator(compileSchema(JSON.stringify(schema), false))(parseExactly(JSON.stringify(value)), deadline))
  const stops = (task: () => unknown): void => { t.throws(task, /too much work/) }
  const doubling = Object.fromEntries(Array.from({ length: 60 }, (_, at) => (
    [at, at === 59 ? {} : { allOf: [{ $ref: `#/$defs/${at + 1}` }, { $ref: `#/$defs/${at + 1}` }] }])))
  stops(() => run({ $defs: doubling, $ref: '#/$defs/0' }, 1, 0))
  stops(() => run({ $defs: { ...doubling, 59: { items: true } }, $ref: '#/$defs/0', unevaluatedItems: false }, [], Infinity))
  const later = performance.now() + 600_000
  stops(() => run({ pattern: '^(a+)+$' }, 'a', later))
  stops(() => run({ pattern: 'a*a*a*b' }, 'a'.repeat(500), later))
  stops(() => run({ format: 'regex' }, 'a', later))
  stops(() => run({ format: 'uri' }, 'a'.repeat(300), later))
  for (const pattern of ['^[a-z]+(-[a-z]+)*$', '^[a-z0-9]([-a-z0-9]*[a-z0-9])?$', '^(checkout|cart)-', '^\\w+-\\w+-?\\d*$']) {
    t.equal(run({ pattern }, 'checkout-service', later), null, pattern)
  }
})

test('regards ambiguous repetitions as unbounded', async (t) => {
  for (const source of ['(a|a)*b', '(a?){30}a{30}', '(-[a-z-]+)*$', '(_\\w+)*$', '(\\.[^a]+)+$', '([\\]/]+/)*$', '(a)\\1', '((-[a-z]+)*)*']) {
    t.equal(matchCostOf(source)(10), Infinity, source)
  }
  t.ok(matchCostOf(`^${'a?'.repeat(30)}`)(30) > 2 ** 30)
  t.ok(matchCostOf('^x|a*b')(1000) > 1000 ** 2)
})

test('matches key patterns like a regular expression', async (t) => {
  const text = (...letters: string[]) => fc.string({ unit: fc.constantFrom(...letters), maxLength: 6 })
  fc.assert(fc.property(text('a', '.', '*'), text('a', '.'), (pattern, key) => (
    matchesPattern(pattern, key) === new RegExp(`^${pattern.replaceAll('.', '\\.').replaceAll('*', '.*')}$`).test(key))), { numRuns: 20 * runs })
  t.pass()
})
