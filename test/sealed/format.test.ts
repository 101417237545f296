import { test } from 'tap'
import { seal, unseal } from '../../model/sealed/cipher.ts'
import { isSealed, readEnvelope, shownValue } from '../../model/sealed/format.ts'
import { looksSecret } from '../../model/sealed/looks-secret.ts'
import { forgeriesOf, newRecipient } from './keys.ts'

const [billing, offline, stranger] = [newRecipient('billing'), newRecipient('offline'), newRecipient('stranger')]
const place = { collection: 'env', key: 'DB_PÄSSWORD' }
const secret = '"hunter2 ü"'

test('opens a value with the key of each recipient, and with no other', async (t) => {
  const json = '{"id":9007199254740993,"text":" a "}'
  const sealed = await seal(json, place, [billing, offline, billing])
  t.equal(await unseal(sealed, place, [billing.privateKey]), json)
  t.equal(await unseal(sealed, place, [stranger.privateKey, offline.privateKey]), json)
  await t.rejects(unseal(sealed, place, [stranger.privateKey]), /sealed for billing, offline, but not for this/)
  await t.rejects(unseal(sealed, { ...place, collection: 'public' }, [billing.privateKey]), /of the collection "env"/)
})

test('hides the length of a short secret', async (t) => {
  const [short, long] = await Promise.all(['"a"', `"${'a'.repeat(60)}"`].map((json) => seal(json, place, [billing])))
  t.equal(short!.length, long!.length)
})

test('refuses a value that was moved or changed', async (t) => {
  for (const recipients of [[billing], [billing, offline]]) {
    for (const { name, key, json } of forgeriesOf(await seal(secret, place, recipients), place.key)) {
      await t.rejects(unseal(json, { ...place, key }, [billing.privateKey]), /^cannot open the key/, name)
    }
  }
})

test('refuses a change of any character of a value with one recipient', async (t) => {
  const sealed = await seal(secret, place, [billing])
  const opened: number[] = []
  for (let at = 0; at < sealed.length; at++) {
    // The last character of Base64 has unused low bits, so the change is in the highest bit.
    const changed = sealed.slice(0, at) + (/[A-Za-f]/.test(sealed[at]!) ? 'w' : 'A') + sealed.slice(at + 1)
    await unseal(changed, place, [billing.privateKey]).then(() => opened.push(at), () => {})
  }
  t.strictSame(opened, [])
})

test('does not quote a plain text that is not JSON', async (t) => {
  const sealed = await seal('hunter2', place, [billing])
  const message = await unseal(sealed, place, [billing.privateKey]).catch(String)
  t.match(message, /: its sealed value was changed or is damaged\. Seal the value again\.$/)
})

test('shows the recipients of a sealed value, and hides nothing else', async (t) => {
  const sealed = await seal(secret, place, [billing, offline])
  t.equal(shownValue(sealed), 'sealed for billing, offline')
  t.strictSame([isSealed(Buffer.from(sealed)), isSealed(Buffer.from('{"$schema":1}')), isSealed(Buffer.from('1'))], [true, false, false])
  const others = [
    '1', JSON.stringify(sealed), '{"$sealed":null}', '{"$sealed":"hunter2"}', `${sealed.slice(0, -1)},"debug":true}`,
    `${sealed.slice(0, -2)},"debug":true}}`, await seal(secret, place, [{ ...billing, name: 'a\nb' }]),
  ]
  for (const json of others) t.strictSame([shownValue(json), readEnvelope(json)], [json, null])
})

test('guesses which values are secrets', async (t) => {
  const secrets = {
    DB_PASSWORD: 'hunter2',
    'stripe.apiKey': 'abc',
    SMTP_PASS: 'abc',
    db: { host: 'db', auth: { user: 'app', password: 'hunter2' } },
    DATABASE_URL: 'postgres://app:hunter2@db/shop',
    'tls.pem': '-----BEGIN EC PRIVATE KEY-----\n',
    ci: `cw_${'a'.repeat(40)}`,
  }
  const others = {
    DB_PASSWORD: '',
    API_TOKEN: '/run/secrets/token',
    CLIENT_SECRET: '{{ secret }}',
    requirePassword: true,
    TOKEN_URL: 'https://example.com:8443/token',
    db: { passwordFile: 'db.txt', maxTokens: 5 },
    bypass: 'all',
    sortKey: 'name',
    repository: 'ssh://git@example.com/shop',
  }
  for (const [key, value] of Object.entries(secrets)) t.ok(looksSecret(key, JSON.stringify(value)), key)
  for (const [key, value] of Object.entries(others)) t.notOk(looksSecret(key, JSON.stringify(value)), key)
  t.notOk(looksSecret('DB_PASSWORD', await seal(secret, place, [billing])))
})
