import { createPrivateKey } from 'node:crypto'
import t from 'tap'
import { jsonOf } from '../../cli/commands/data/notices/notice.ts'
import { withoutSecrets } from '../../cli/failures/without-secrets.ts'
import { toJson } from '../../cli/files/format.ts'
import { readPrivateKey } from '../../cli/sealing/key-files.ts'
import { planChanges } from '../../cli/tree/plan.ts'
import { emptyCollection, Tree } from '../../cli/tree/tree.ts'
import { changeLine, inheritanceNote, type LineChange } from '../../cli/writes/change-line.ts'
import { describePastChange } from '../../cli/writes/listed-changes.ts'
import { RawJson } from '../../model/json/raw-json.ts'
import { describeViolation } from '../../model/schema-violation.ts'
import { seal } from '../../model/sealed/cipher.ts'
import { hideUnsealed } from '../../presentation/hide-unsealed.ts'
import { effectiveLines } from '../../presentation/review.ts'
import { run } from '../app/command.ts'
import { freePort } from '../support/free-port.ts'
import { matches } from '../support/matches.ts'
import { newRecipient } from './keys.ts'

const recipient = newRecipient('web')
const { privateKey } = recipient
const pem = createPrivateKey({ key: { ...privateKey }, format: 'jwk' }).export({ type: 'pkcs8', format: 'pem' }).toString()
const secrets = new RegExp(`hunter|${privateKey.d}|${pem.split('\n')[2]!.replaceAll('+', '\\+')}`)
const sealedJson = await seal('"hunter2"', { collection: 'env', key: 'A' }, [recipient])
const sealed: unknown = JSON.parse(sealedJson)

t.test('keeps secrets out of the messages for a chat', async (t) => {
  const cases: Array<[key: string, values: Record<string, unknown>, text: string]> = [
    ['A', { before: 'hunter2', data: sealed }, '"<hidden>" → sealed for web'],
    ['A', { before: sealed, data: 'hunter2' }, 'sealed for web → "<hidden>"'],
    ['A', { inherited: 'hunter2', data: sealed }, '"<hidden>" → sealed for web (overrides top)'],
    ['A', { before: sealed, inherited: 'hunter2' }, 'sealed for web → "<hidden>" (inherits again from top)'],
    ['DB_PASSWORD', { before: 'hunter2' }, 'was "<hidden>"'],
    ['DB_PASSWORD', { before: 'hunter2', data: 'hunter3' }, '"<hidden>" → "<hidden, changed>"'],
    ['db', { before: { pool: 1, password: 'hunter2' }, data: { pool: 2, password: 'hunter2' } }, 'pool: 1 → 2'],
    ['db', { data: { pool: 1, url: 'postgres://web:hunter2@db' } }, '{"pool":1,"url":"<hidden>"}'],
    ['keys', { data: { jwk: privateKey, pems: [pem] } }, '{"jwk":"<hidden>","pems":"<hidden>"}'],
    ['d', { before: privateKey.d }, 'was "<hidden>"'],
    ['TOKEN_URL', { before: 'a', data: 'b' }, '"a" → "b"'],
  ]
  for (const [key, values, text] of cases) {
    const raw = Object.fromEntries(Object.entries(values).map(([name, value]) => [name, RawJson.of(value)]))
    const change = { type: 'data' in values ? 'put' : 'delete', tenant: 'acme', collection: 'env', key, inheritedFrom: 'top', ...raw } as LineChange
    t.equal(changeLine(change).slice(`~ acme/env/${key}: `.length), text)
    const notice = { type: 'write', id: '', timestamp: '', lines: [], page: '', fields: {}, changes: [change], changeCount: 1 }
    const { summary, changes: [listed] } = JSON.parse(jsonOf(notice, ''))
    t.equal(secrets.exec(summary), null)
    for (const [name, value] of Object.entries(values)) t.strictSame(listed[name], value === sealed ? undefined : value)
  }
})

t.test('hides the effective value that gets sealed in a review, also if the new one is too long to list', async (t) => {
  const place = { tenant: 'acme', collection: 'env', key: 'A' }
  const keys = [{ key: 'A', type: 'changed' as const, beforeJson: '"hunter2"', from: 'acme' }]
  const differences = [{ collection: 'env', tenants: ['acme', 'acme/web'], tenantsCount: 2, keys }]
  const [group] = effectiveLines({ changes: [{ type: 'put', ...place, data: sealedJson }] }, { differences })
  t.strictSame(group!.lines, ['A: "<hidden>" → a long value (from acme)'])
})

t.test('hides the plain value that replaces a sealed one in a review and in the history', async (t) => {
  const place = { tenant: 'acme/web', collection: 'env', key: 'A' }
  const keys = [{ key: 'A', type: 'changed' as const, afterJson: '"hunter2"', from: 'acme' }]
  const differences = [{ collection: 'env', tenants: ['acme/web'], tenantsCount: 1, keys }]
  const [group] = effectiveLines({ changes: [{ type: 'delete', ...place, before: sealedJson }] }, { differences })
  t.strictSame(group!.lines, ['A: a long value → "<hidden>" (from acme)'])

  const change = { type: 'delete', ...place, before: RawJson.of(sealed), inherited: RawJson.of('hunter2'), inheritedFrom: 'acme' } as const
  t.equal(inheritanceNote(change), 'inherits "<hidden>" again from acme')
  t.match(describePastChange(change), 'sealed for web → "<hidden>"')
  t.strictSame(hideUnsealed(sealedJson, '"hunter2"', undefined), [sealedJson, '"<hidden>"', undefined])
})

t.test('derives the id of a plan from the revision of a secret, not from its text', async (t) => {
  const treeOf = (json: string, revision = 0): Tree => {
    const values = new Map([['A', { key: 'A', data: Buffer.from(json), revision }]])
    return new Tree([['acme', new Map([['env', { ...emptyCollection(), values }]])]])
  }
  const idOf = (json: string, revision: number): string => (
    planChanges(treeOf(sealedJson), treeOf(json, revision), { deletes: false, parents: [] }).id)
  t.equal(idOf('"hunter2"', 1), idOf('"hunter3"', 1))
  t.not(idOf('"hunter2"', 1), idOf('"hunter2"', 2))
})

t.test('does not repeat a secret that violates a schema', async (t) => {
  const violation = { tenant: 'acme', collection: 'env', pattern: '*', from: 'acme', rule: 'minLength', message: 'is short', value: 'hunter2' }
  t.match(describeViolation({ ...violation, key: 'DB_PASSWORD', pointer: '' }), /found <hidden>$/)
  t.match(describeViolation({ ...violation, key: 'db', pointer: '/login/password' }), /found <hidden>$/)
  t.match(describeViolation({ ...violation, key: 'DB_PASSWORD', pointer: '/name' }), /found "hunter2"$/)
})

t.test('does not quote the line of a secret in an error about a file', async (t) => {
  const parse = (text: string): Promise<Buffer> => toJson(Buffer.from(text), 'yaml', 'env.yaml')
  for (const text of ['a: 1\nDB_PASSWORD: *hunter2', 'db:\n  password: !hunter2 x', 'TOKEN: hunter2\n]', 'a: 1\nTOKEN: 0471147']) {
    await t.rejects(parse(text), /^env\.yaml:2: invalid YAML\. Check the syntax[\w ,.]+contain a secret\.$/)
  }
  await t.rejects(parse('TOKEN: x\na: 1\nb: *other'), /the alias \*other/)
})

t.test('does not repeat a secret in an argument', async (t) => {
  t.equal(withoutSecrets("unknown option '--password=hunter2'\n"), "unknown option '--password'\n")
  t.equal(withoutSecrets("unknown option '-hunter2'\n"), "unknown option '<hidden>'\n")
  t.equal(withoutSecrets('cannot use https://ann:hunter2@example.com'), 'cannot use https://<hidden>@example.com')
  t.equal(withoutSecrets(`cw_${'hunter2'.repeat(6)} does not exist`), '<hidden> does not exist')
  for (const path of [pem, JSON.stringify(privateKey), btoa(pem), 'hunter2'.repeat(40)]) {
    await t.rejects(readPrivateKey(path), /^a path is too long, or contains a key\. [\w ]+\.$/)
  }
  const cases: Array<[string[], RegExp]> = [
    [['put', 'acme/env', 'A', '--text', pem], /unknown option '<hidden>'/],
    [['put', 'acme/env', 'DB_PASSWORD', 'hunter2'], /not valid JSON.*--seal/],
    [['put', JSON.stringify(privateKey), 'A', '1'], /"d":"<hidden>".* is invalid/],
  ]
  const settings = { CHANGEWELL_URL: `http://127.0.0.1:${await freePort()}` }
  await Promise.all(cases.map(async ([args, error]) => {
    const { stderr } = await run(t, args, settings)
    matches(t, stderr, error)
    t.equal(secrets.exec(stderr), null)
  }))
})
