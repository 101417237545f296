import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import t from 'tap'
import type { Change } from '../../cli/api/change.ts'
import { connect } from '../../cli/api/connection.ts'
import { checkValues } from '../../cli/sealing/check-values.ts'
import { seal } from '../../model/sealed/cipher.ts'
import type { Recipient } from '../../model/sealed/recipient.ts'
import { run, runWithInput } from '../app/command.ts'
import { production, put, startTeam } from '../proposals/team.ts'
import { matches } from '../support/matches.ts'
import { tempDir } from '../support/temp-dir.ts'
import { newRecipient } from './keys.ts'

const { node, admin, write, propose } = await startTeam(t)
const token = admin.authorization.slice('Bearer '.length)
const settings = { CHANGEWELL_URL: node.url, CHANGEWELL_TOKEN: token }
const url = await connect({ url: node.url, token })
const shop = `${production}/shop`
const [offline, shopKey] = [newRecipient('offline'), newRecipient('shop')]
const root = await tempDir(t)

const sealed = (key: string, ...recipients: Recipient[]): Promise<string> => seal('"x"', { collection: 'env', key }, recipients)
const putSealed = async (key: string, tenant: string, ...recipients: Recipient[]): Promise<any> => (
  put(key, JSON.parse(await sealed(key, ...recipients)), tenant))
const share = (tenant: string): object => ({ type: 'collection-update', tenant, collection: 'env', shared: true })

function file (name: string, content: string): string {
  mkdirSync(dirname(join(root, name)), { recursive: true })
  writeFileSync(join(root, name), content)
  return join(root, name)
}

await write(
  { type: 'tenant-create', tenant: shop }, ...['acme', shop].map((tenant) => ({ type: 'collection-create', tenant, collection: 'env' })),
  share(production), put('DB_PASSWORD', 'example-4711', shop), put('OWN', 1, shop), put('COVERED', 1, shop),
  await putSealed('COVERED', production, offline), await putSealed('SHARED', production, offline, shopKey), await putSealed('TOP', 'acme', offline))
await node.put('/tenants/acme/recipients/offline', { publicKey: offline.publicKey }, admin)
await node.put(`/tenants/${encodeURIComponent(shop)}/recipients/shop`, { publicKey: shopKey.publicKey }, admin)

t.test('finds the same recipients in a plan and in a review', async (t) => {
  const missing = (tenant: string, key: string): object => ({ type: 'missing-recipient', tenant, collection: 'env', key, detail: `shop of ${shop}` })
  const cases: Array<[name: string, changes: any[], findings: object[]]> = [
    ['a shared value', [await putSealed('NEW', production, offline)], [missing(production, 'NEW')]],
    ['a copy from another tenant', [await putSealed('NEW', shop, offline)], [missing(shop, 'NEW')]],
    ['the start of a sharing', [share('acme')], [missing('acme', 'TOP')]],
    ['the end of an override', [{ type: 'delete', tenant: shop, collection: 'env', key: 'COVERED' }], [missing(production, 'COVERED')]],
    ['unknown keys', [await putSealed('NEW', production, newRecipient('other'))], [{ type: 'no-recipient', tenant: production, collection: 'env', key: 'NEW' }]],
    ['all recipients', [await putSealed('NEW', production, offline, shopKey)], []],
    ['no sharing', [await putSealed('NEW', 'acme', offline)], []],
    ['an override', [await putSealed('OWN', production, offline)], []],
    ['an override in the same write', [await putSealed('NEW', production, offline), await putSealed('NEW', shop, offline, shopKey)], []],
  ]
  for (const [name, changes, findings] of cases) {
    const planned = changes.map(({ data, ...change }): Change => (
      { ...change, ...data && { data: Buffer.from(JSON.stringify(data)) } }))
    t.strictSame(await checkValues(url, planned, [{ tenant: 'acme' }]), findings, `plan: ${name}`)
    t.strictSame((await node.get(`/proposals/${await propose(changes)}/effects`, admin)).body.notes, findings, `review: ${name}`)
  }
})

t.test('finds an inherited secret above the folder, also for a new tenant', async (t) => {
  for (const tenant of [shop, `${production}/new/deep`]) {
    const changes: Change[] = [{ type: 'put', tenant, collection: 'env', key: 'SHARED', data: Buffer.from('"plain"') }]
    for (const place of [{ tenant }, { tenant, collection: 'env' }]) {
      matches(t, await checkValues(url, changes, [place]), [{ type: 'opened', detail: `inherited from ${production}` }])
    }
  }
})

t.test('warns in put, share and a review that a service cannot open a value', async (t) => {
  const id = await propose([await putSealed('NEW', production, offline)])
  const [written, shared, review] = await Promise.all([
    runWithInput(t, file('input', 'x'), ['put', `${production}/env`, 'NEW', '--seal', '--dry-run'], settings),
    run(t, ['collections', 'share', 'acme/env', '--dry-run'], settings),
    run(t, ['proposals', 'show', String(id)], settings),
  ])
  const warning = /ome recipients get these sealed values, but cannot open them: \S+ \(shop of acme\/production\/shop\)/
  for (const text of [written.stderr, shared.stderr, review.stdout]) matches(t, text, warning)
})

t.test('has the warnings in each format of a plan, and whole values only in JSON', async (t) => {
  file('plan/env.yaml', `DB_PASSWORD: ${await sealed('DB_PASSWORD', offline)}\nRENAMED: ${await sealed('OLD', offline)}\nAPI_TOKEN: example-4712\n`)
  const plan = (...flags: string[]) => run(t, ['apply', join(root, 'plan'), shop, '--dry-run', ...flags], settings)
  const [text, markdown, json] = await Promise.all([plan(), plan('--format', 'markdown'), plan('--json')])
  for (const { stdout, stderr } of [text, markdown]) {
    t.match(stdout, '"<hidden>" → sealed for offline\n')
    t.match(stdout, /Warning: .*for another.*RENAMED.*\n.*like secrets.*API_TOKEN.*\n.*Some recipients.*DB_PASSWORD/)
    t.notMatch(stdout + stderr, 'example-47')
  }
  matches(t, JSON.parse(json.stdout), {
    warnings: [{ type: 'moved', key: 'RENAMED' }, { type: 'plain', key: 'API_TOKEN' }, { type: 'missing-recipient', key: 'DB_PASSWORD' }],
    changes: [{ before: 'example-4711' }, { key: 'RENAMED' }, { data: 'example-4712' }],
  })
})

t.test('refuses a folder with a private key or a quoted envelope', async (t) => {
  const key = JSON.stringify(shopKey.privateKey)
  file('bad/shop-key.json', key)
  file('bad/keys.yaml', `object: ${key}\ntext: '${key}'\npublic: ${JSON.stringify(shopKey.publicKey)}\n`)
  file('bad/env.env', `SHARED=example-4713\nTOKEN='${await sealed('TOKEN', offline)}'\n`)
  const { code, stdout, stderr } = await run(t, ['apply', join(root, 'bad'), shop], settings)
  t.strictSame([code, stdout], [1, ''])
  t.match(stderr, /private key: \S+keys\/object, \S+keys\/text, \S+shop-key\/d\. /)
  t.match(stderr, /texts contain a sealed value, which no reader opens: \S+TOKEN\. /)
  t.notMatch(stderr, new RegExp(`example-47|${shopKey.privateKey.d}`))
})

t.test('warns of plain text over an inherited secret in a folder, and refuses it in an import', async (t) => {
  file('override/env.env', 'SHARED=example-4713\n')
  const stderr = /replaces these sealed values: \S+SHARED \(inherited from acme\/production\)\. /
  matches(t, await run(t, ['import', join(root, 'override/env.env'), `${shop}/env`], settings), { code: 1, stderr })
  matches(t, await run(t, ['apply', join(root, 'override'), shop], settings), { code: 0, stderr })
})
