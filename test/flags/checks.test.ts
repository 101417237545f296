import { readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { production, Site } from '../delivery/setup.ts'
import { containing, matches } from '../support/matches.ts'
import { invalidFlags, validFlag } from './invalid-flags.ts'

const notes = { description: 'The new checkout', key: 'other', source: 'flags.json', selector: '' }

async function put ({ node }: Site, body: string): Promise<Response> {
  const headers = { 'content-type': 'application/json' }
  return fetch(`${node.url}${production}/collections/config/keys/other`, { method: 'PUT', headers, body: `{"data":${body}}` })
}

t.test('sync --flagd never writes a file with an invalid flag', async (t) => {
  const site = await Site.start(t)
  const path = join(site.folder, 'flags.json')
  site.start(['sync', 'acme/production/config', path, '--flagd'])
  await site.settled(await site.node.revision())
  t.strictSame(JSON.parse(readFileSync(path, 'utf8')), { flags: {} })
  const flags = { 'shop."new"': { ...validFlag, metadata: { owner: 'ann' } }, undecided: { ...validFlag, defaultVariant: null } }
  await site.settled(await site.write(flags))
  t.strictSame(JSON.parse(readFileSync(path, 'utf8')), { flags })

  const exact = '"state":"ENABLED","variants":{"2":1.50,"1":12345678901234567890},"defaultVariant":""'
  await put(site, `{${exact},${JSON.stringify(notes).slice(1)}`)
  await site.settled(await site.node.revision())
  matches(t, readFileSync(path, 'utf8').replace(/\s/g, ''), containing(`"other":{${exact}}`), 'omits the notes, and keeps the rest')

  const { ctimeMs } = statSync(path)
  for (const { json, reason } of invalidFlags) {
    await put(site, json)
    const { rejected } = await site.settled(await site.node.revision())
    t.match(rejected?.reason, 'the flag "other" is invalid: ', json)
    matches(t, rejected?.reason, containing(reason))
  }
  t.equal(statSync(path).ctimeMs, ctimeMs)
  t.equal((await site.settled(await site.write({ other: undefined }))).state, 'current')

  matches(t, await site.run(['sync', 'acme/config', join(site.folder, 'flags'), '--flagd']), { code: 2, stderr: /needs a \.json file/ })
})

t.test('the schema refuses a flag with a wrong structure', async (t) => {
  const site = await Site.start(t)
  matches(t, await site.run(['schema', 'set', 'acme/config', '*', '--file', 'deploy/flags/flag.schema.json']), { code: 0, stderr: '' })
  t.ok((await put(site, JSON.stringify(validFlag))).ok)
  t.ok((await put(site, JSON.stringify({ ...validFlag, ...notes, defaultVariant: '' }))).ok)
  const shared = await put(site, JSON.stringify({ ...validFlag, targeting: { if: [{ $ref: 'isStaff' }, 'on', null] } }))
  matches(t, await shared.json(), { status: 422, detail: containing('$ref') })
  for (const { json, passesSchema } of invalidFlags) {
    t.equal((await put(site, json)).status, passesSchema ? 200 : 422, json)
  }
})
