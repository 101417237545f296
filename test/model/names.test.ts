import t from 'tap'
import { validateCollectionName, validateKey, validateTag, validateTenantName } from '../../model/names.ts'
import fc, { holds } from '../support/fast-check.ts'

const control = 'must not contain control characters'
const surrogate = 'must not contain unpaired surrogates'
const long = (bytes: number) => 'x'.repeat(bytes)
const path = (segments: number) => Array.from({ length: segments }, (_, index) => `s${index}`).join('/')

/** Escapes a name for use in assertion messages, because a line separator would end the message. */
const shown = (text: string) =>
  text.slice(0, 30).replace(/[^ -~]/g, unit => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`)

t.test('accepts valid tenant names', async t => {
  for (const name of [
    'acme', 'acme/deployments', 'a', '1a', '1/2', 'a b', 'é', 'über/ω', '日本', '😀', 'a_b', 'a/_b', '...', '.a', 'a.',
    '%2F', '?#&', 'A', '-1', '1.5', path(16), long(128), [long(128), long(128), long(128), long(125)].join('/'),
  ]) {
    t.equal(validateTenantName(name), null, shown(name))
  }
})

t.test('rejects invalid tenant names with a reason', async t => {
  const cases: [string, string][] = [
    ['', 'must not be empty'],
    [path(17), 'must have at most 16 segments between slashes (it has 17)'],
    [long(129), 'must have segments of at most 128 bytes (one has 129)'],
    ['é'.repeat(65), 'must have segments of at most 128 bytes (one has 130)'],
    [long(513), 'must be at most 512 bytes of UTF-8 (it is 513)'],
    ['/', "must not start or end with '/' or contain '//'"],
    ['/a', "must not start or end with '/' or contain '//'"],
    ['a/', "must not start or end with '/' or contain '//'"],
    ['a//b', "must not start or end with '/' or contain '//'"],
    ['.', "must not contain the segment '.'"],
    ['a/..', "must not contain the segment '..'"],
    ['../a', "must not contain the segment '..'"],
    [' a', 'must not have whitespace at the start or end of a segment'],
    ['a/b\u3000', 'must not have whitespace at the start or end of a segment'],
    ['a /b', 'must not have whitespace at the start or end of a segment'],
    ['\ufeffa', 'must not contain invisible characters (found U+FEFF at position 0)'],
    ['a\u200bb', 'must not contain invisible characters (found U+200B at position 1)'],
    ['gpj.\u202eexe', 'must not contain invisible characters (found U+202E at position 4)'],
    ['a/\u{e0041}', 'must not contain invisible characters (found U+E0041 at position 2)'],
    ['a\\b', 'must not contain a backslash (found at position 1)'],
    ['abc\0', `${control} (found U+0000 at position 3)`],
    ['a\nb', `${control} (found U+000A at position 1)`],
    ['\x7f', `${control} (found U+007F at position 0)`],
    ['a\x9f', `${control} (found U+009F at position 1)`],
    ['a\u2028', 'must not contain line separators (found U+2028 at position 1)'],
    ['a\u2029b', 'must not contain line separators (found U+2029 at position 1)'],
    ['a\ud800', `${surrogate} (found U+D800 at position 1)`],
    ['😀\udc00a', `${surrogate} (found U+DC00 at position 2)`],
    ['42', 'must not consist of digits only, because tenant ids have this form'],
    ['_system', "must not start with '_', which is reserved"],
    ['_', "must not start with '_', which is reserved"],
    ['e\u0301', 'must be in Unicode normalization form NFC, because other forms look identical but are different names'],
    ['\u212b', 'must be in Unicode normalization form NFC, because other forms look identical but are different names'],
  ]
  for (const [name, reason] of cases) t.equal(validateTenantName(name), reason, shown(name))
})

t.test('checks collection names like tenant names, with other length limits', async t => {
  for (const name of ['nodes', 'non-free/libs', '42', 'a b', 'é', path(17), long(256), 'a/_b']) {
    t.equal(validateCollectionName(name), null, shown(name))
  }
  const cases: [string, string][] = [
    ['', 'must not be empty'],
    [long(257), 'must be at most 256 bytes of UTF-8 (it is 257)'],
    ['_nodes', "must not start with '_', which is reserved"],
    ['a/../b', "must not contain the segment '..'"],
    ['a//b', "must not start or end with '/' or contain '//'"],
    ['a\\b', 'must not contain a backslash (found at position 1)'],
    ['a\t', `${control} (found U+0009 at position 1)`],
    ['\udfff', `${surrogate} (found U+DFFF at position 0)`],
    ['o\u0308', 'must be in Unicode normalization form NFC, because other forms look identical but are different names'],
  ]
  for (const [name, reason] of cases) t.equal(validateCollectionName(name), reason, shown(name))
})

t.test('accepts almost any text as a key', async t => {
  for (const key of [
    'a', '/', '//', ' ', ' a ', '...', './', '../..', 'a\\b', '_', '42', '__proto__', 'é', 'e\u0301', '\u2028', '😀',
    long(64),
  ]) {
    t.equal(validateKey(key, 64), null, shown(key))
  }
  t.equal(validateKey('', 64), 'must not be empty')
  t.equal(validateKey(long(65), 64), 'must be at most 64 bytes of UTF-8 (it is 65)')
  t.equal(validateKey('é', 1), 'must be at most 1 bytes of UTF-8 (it is 2)')
  t.equal(validateKey('.', 64), "must not be '.', because URL normalization removes it")
  t.equal(validateKey('..', 64), "must not be '..', because URL normalization removes it")
  t.equal(validateKey('a\0', 64), `${control} (found U+0000 at position 1)`)
  t.equal(validateKey('a\ud83d', 64), `${surrogate} (found U+D83D at position 1)`)
})

t.test('accepts almost any text as a tag', async t => {
  for (const tag of ['a', '.', '..', 'env=eu west', 'é', long(64)]) t.equal(validateTag(tag, 64), null, shown(tag))
  t.equal(validateTag('', 64), 'must not be empty')
  t.equal(validateTag(long(65), 64), 'must be at most 64 bytes of UTF-8 (it is 65)')
  t.equal(validateTag('a\0b', 64), `${control} (found U+0000 at position 1)`)
  t.equal(validateTag('\udc00', 64), `${surrogate} (found U+DC00 at position 0)`)
})

t.test('accepts only names that stay unchanged in UTF-8, text lines and URL paths', async (t) => {
  const text = fc.oneof(
    fc.string({ unit: 'binary', maxLength: 6 }),
    fc.string({ unit: fc.constantFrom('a', '/', '.', '_', ' ', '\ud800', '\udc00', '\u0301', '\\', '\x85', '1') })
  )
  await holds(t, fc.property(text, name => {
    const errors = [
      validateTenantName(name), validateCollectionName(name), validateKey(name, 100), validateTag(name, 100),
    ]
    for (const error of errors) {
      if (error !== null) continue
      if (name === '' || Buffer.from(name).toString() !== name) return false
      // Control characters, general category Cc.
      if (/\p{Cc}/u.test(name) || decodeURIComponent(encodeURIComponent(name)) !== name) return false
    }
    if (validateTenantName(name) !== null) return true
    const { pathname } = new URL(`http://localhost/tenants/${name.split('/').map(encodeURIComponent).join('/')}`)
    return decodeURIComponent(pathname) === `/tenants/${name}` && name.normalize('NFC') === name
  }), { numRuns: 1000 })
})
