import t, { test } from 'tap'
import { readFolder, type LayoutOptions } from '../../cli/tree/folder/read-folder.ts'
import { parseCondition } from '../../formats/config/parse/spring-profiles.ts'
import { commandsOf } from '../app/command.ts'
import { containing, matches } from '../support/matches.ts'
import { startNode } from '../support/node.ts'
import { tempDir } from '../support/temp-dir.ts'
import { withFiles } from './folders.ts'
import { springFiles } from './spring-files.ts'

const node = await startNode(t)
const changewell = commandsOf(t, node)

/** Returns the own values by tenant. */
async function read (files: Record<string, string>, options: LayoutOptions = {}): Promise<Record<string, unknown>> {
  const { tree } = await readFolder(withFiles(tempDir(t), files), 'a', { spring: true, ...options })
  return Object.fromEntries([...tree].map(([tenant, collections]) => {
    const values = [...collections.get('config')!.values.values()]
    return [tenant, Object.fromEntries(values.map(({ key, data }) => [key, JSON.parse(data.toString())]))]
  }))
}

test('applies a repository, and names the document of an invalid value', async (t) => {
  const folder = withFiles(tempDir(t), { ...springFiles, 'old/mail.yml': 'a: 1', 'mail-eu.yml': '{}' })
  matches(t, await changewell('apply', folder, 'acme'), { code: 1, stderr: /application\.yml:\d+: .* use `apply --spring`/ })
  matches(t, await changewell('apply', folder, 'acme', '--spring'), {
    code: 0, stderr: /applications: mail-eu\..*\n.* ignored: \S+old\/mail\.yml\n.*\.allow-expressions=demo\.id\n/,
  })
  const { body } = await node.get('/tenants/acme%2Fdocker%2Fmail/collections/config/keys?inherit=true')
  matches(t, body.keys.filter(({ key }: { key: string }) => /port|zone|level/.test(key)), [
    { data: 'properties', from: 'acme/docker/mail' }, { data: 'either', from: 'acme/docker' }, { data: 0, from: 'acme' },
  ])
  matches(t, await changewell('apply', folder, 'acme', '--spring-profiles', 'default,docker,mysql', '--check'), { code: 0 })
  withFiles(folder, { '_tenant.yaml': 'schemas: {config: {demo.db: {type: integer}}}' })
  matches(t, await changewell('apply', folder, 'acme', '--spring'), {
    code: 1, stderr: containing('application.yml, document at line 16: acme/mysql/config demo.db'),
  })
})

test('gives each tenant only the values that it does not inherit', async (t) => {
  const tenants = await read(springFiles, { springProfiles: ['docker+mysql'] })
  t.strictSame(Object.keys(tenants), ['a', 'a/docker+mysql', 'a/docker+mysql/mail', 'a/docker+mysql/order-service'])
  t.strictSame(tenants['a/docker+mysql'], {
    'demo.level': 'common-mysql', 'demo.hosts': ['d'], 'demo.zone': 'either', 'demo.pool': 1,
  })
  t.strictSame(tenants['a/docker+mysql/order-service'], { 'demo.serviceUrl': 'order', 'demo.service-url': 'order' })
  t.strictSame(tenants['a/docker+mysql/mail'], {
    'demo.hosts': ['m'], 'demo.users': [{ name: 'eve', 'roles[0]': 'r' }], 'demo.from': 'yml', 'demo.codes[404]': 'missing',
  })
})

test('keeps the value of a name that Spring looks up exactly, and names both keys', async (t) => {
  const files = { 'application.properties': 'KEY_URL=a\nmaxsize=1', 'shop.properties': 'KEYURL=b\nMAX_SIZE=2' }
  t.strictSame((await read(files))['a/default/shop'], { KEYURL: 'b', MAX_SIZE: '2', maxsize: '2' })
  matches(t, await changewell('apply', withFiles(tempDir(t), files), 'spelled', '--spring', '--dry-run'), {
    code: 0, stderr: /^[^\n]*KEY_URL and KEYURL stay two keys[^\n]*\n$/,
  })
})

test('takes the end of a file name for a profile only if the profile is known', async (t) => {
  const files = { 'shop.yml': 'a: 1\n---\nspring.profiles: default\nb: 1', 'shop-eu.yml': 'a: 2' }
  t.strictSame(await read(files, { springProfiles: ['default', 'eu'] }), {
    a: {}, 'a/default': {}, 'a/default/shop': { a: 1, b: 1 }, 'a/eu': {}, 'a/eu/shop': { a: 2 },
  })
  t.strictSame(await read(files, { springProfiles: ['test'] }), {
    a: {}, 'a/test': {}, 'a/test/shop': { a: 1 }, 'a/test/shop-eu': { a: 2 },
  })
})

test('rejects properties that an application could not use', async (t) => {
  const cases: Array<[string, RegExp]> = [
    ['spring.profiles.include: a', /Spring reads spring\.profiles\.include before/],
    ['spring.config.activate.on-cloud-platform: kubernetes', /Spring reads spring\.config\.activate\.on-cloud/],
    ['password: "{cipher}ab"', /only Spring Cloud Config can decrypt password/],
    ['spring.config.activate.on-profile: a & b | c', /is not a valid expression/],
    ['[1]', /must contain an object/],
  ]
  for (const [content, message] of cases) await t.rejects(read({ 'shop.yml': content }), { message })
  await t.rejects(read({ 'config/shop.yml': 'a: 1' }), { message: /contains no \.yml/ })
})

test('evaluates expressions of profiles', async (t) => {
  const results = { a: true, '!a': false, 'c, b': true, 'a & c': false, 'a&!(c|d)': true, '(c & a) | !b': false }
  for (const [text, holds] of Object.entries(results)) t.equal(parseCondition(text)!(['a', 'b']), holds, text)
  for (const text of ['', 'a &', '(a', 'a)', '!', 'a | b & c']) t.equal(parseCondition(text), null, text)
})
