import { readFile } from 'node:fs/promises'
import type { Page } from 'playwright-core'
import { before, test } from 'tap'
import { matches } from '../support/matches.ts'
import { startNodeProcess } from '../support/node-process.ts'
import { without } from '../support/requirements.ts'
import { chooseAction } from './actions.ts'
import { checkout, fill, send, valuesOf } from './data.ts'
import { addConsole, openPage, violationsOf } from './page.ts'

const skip = without('chromium')

before(addConsole)

async function choose (page: Page, name: string, content: string | Buffer): Promise<void> {
  await page.getByLabel('File with').setInputFiles({ name, mimeType: 'application/octet-stream', buffer: Buffer.from(content) })
}

function objectOf (count: number): string {
  return JSON.stringify(Object.fromEntries(Array.from({ length: count }, (_, at) => [`key-${String(at).padStart(5, '0')}`, at])))
}

test('imports all keys or none, and predicts a refusal', { skip }, async (t) => {
  const { url } = await startNodeProcess(t)
  await fill(url)
  const limitKeys = (keysMax: number): Promise<Response> => send(url, 'PUT', 'cluster/settings', { tenants: [{ tenant: 'acme', keysMax }] })
  const page = await openPage(t, url, 'data/acme/settings')
  await chooseAction(page, 'Import')
  const confirm = page.getByRole('form', { name: 'Import' }).getByRole('button', { name: 'Import' })
  await choose(page, 'large.json', objectOf(10_001))
  await page.getByText('This import has 10,001 changes, and one atomic write can have 10,000.').waitFor()
  await choose(page, 'name.json', '{"a":1,"b\\u001b":2}')
  await page.getByText('The node rejects the import because of the key "b<U+001B>".').waitFor()
  await limitKeys(1100)
  await choose(page, 'many.json', objectOf(1200))
  await page.getByText('the limit is 1100').waitFor()
  t.equal(await confirm.count(), 0)

  await limitKeys(2000)
  await choose(page, 'many.json', objectOf(1200))
  await confirm.waitFor()
  await limitKeys(1100)
  await confirm.click()
  await page.getByText('the limit is 1100').waitFor()
  t.strictSame(await valuesOf(url), { checkout: { retries: 3 } }, 'a refusal after the preview writes nothing')

  await limitKeys(2000)
  await page.getByLabel('Message').fill('Release 42')
  await confirm.click()
  await page.getByText('Imported 1,200 keys.').waitFor()
  matches(t, await (await fetch(`${url}/changes/4`)).json(), { key: 'key-00000', message: 'Release 42', writeEnd: 1203 })
  await fetch(`${url}/${checkout}`, { method: 'PUT', headers: { 'content-type': 'application/json' }, body: '{"data":"later"}' })
  await page.getByRole('button', { name: 'Undo' }).click()
  await page.getByText('This deletes 1,200 keys.').waitFor()
  await page.getByRole('button', { name: 'Undo the write' }).click()
  await page.getByRole('form').waitFor({ state: 'detached' })
  t.strictSame(await valuesOf(url), { checkout: 'later' }, 'the undo leaves a later write alone')
})

test('imports and exports the formats of the command line, with its errors and warnings', { skip }, async (t) => {
  const { url } = await startNodeProcess(t)
  await fill(url)
  await fetch(`${url}/${checkout}`, { method: 'DELETE' })
  const page = await openPage(t, url, 'data/acme/settings')
  await chooseAction(page, 'Import')
  const scriptBytes = await page.evaluate(() => (performance.getEntriesByType('resource') as PerformanceResourceTiming[])
    .reduce((sum, { name, decodedBodySize }) => sum + (name.endsWith('.js') ? decodedBodySize : 0), 0))
  t.ok(scriptBytes < 100_000, `without a file, the page has loaded ${scriptBytes} bytes of scripts`)

  const faults: [name: string, content: string | Buffer, message: string | RegExp][] = [
    ['latin.json', Buffer.from('{\n"pw":"grün"}', 'latin1'), 'latin.json:2: the character in column 9 is not valid UTF-8.'],
    ['twice.json', '{"a":1,"\\u0061":2}', /twice.json: The field .* appears twice/],
    ['broken.json', '{\n"a": 1\n"b": 2}', 'broken.json:3: invalid JSON'],
    ['list.yaml', '- 1', 'list.yaml: The content must be an object'],
    ['zeros.yaml', 'account: 012345678901', /zeros.yaml:1: .*quot/],
    ['notes.txt', '{}', 'notes.txt has an unknown format.'],
    ['twice.env', 'A=1\nA=2', 'twice.env:2: "A" is set more than once'],
    ['spring.yaml', 'a: 1\n---\nb: 2', 'the file has 2 documents'],
  ]
  for (const [name, content, message] of faults) {
    await choose(page, name, content)
    await page.getByText(message).waitFor()
  }
  await page.getByLabel('Documents').fill('all')
  await page.getByLabel('dotted key').check()
  await page.getByText('2 changes').waitFor()
  t.strictSame(await violationsOf(page), [])

  const contents = {
    'a.json': Buffer.from('\ufeff{"json":"grün" /* UTF-16 */}', 'utf16le'),
    'a.yaml': '\ufeffdb:\r  id: 1\r---\rdb:\r  id: 12345678901234567890\r',
    'a.toml': '[db]\nport = 5432',
    'a.properties': 'properties: gr\\u00fcn',
  }
  for (const [name, content] of Object.entries(contents)) {
    await choose(page, name, content)
    await page.getByText(`Preview of ${name}`).waitFor()
    await page.getByRole('form', { name: 'Import' }).getByRole('button', { name: 'Import' }).click()
    await page.getByText('Imported 1 key.').waitFor()
    await chooseAction(page, 'Import')
    await page.getByLabel('Documents').fill('all')
    await page.getByLabel('dotted key').check()
  }

  await chooseAction(page, 'Export')
  const exported = async (format: string): Promise<string> => {
    await page.getByLabel('Format').selectOption(format)
    const download = page.waitForEvent('download')
    await page.getByRole('button', { name: 'Download' }).click()
    t.equal((await download).suggestedFilename(), `settings.${format}`)
    return readFile(await (await download).path(), 'utf8')
  }
  await page.getByLabel('nested objects').check()
  t.equal(await exported('yaml'), 'db:\n  id: 12345678901234567890\n  port: 5432\njson: grün\nproperties: grün\n')
  await chooseAction(page, 'Export')
  await page.getByLabel('Format').selectOption('env')
  await page.getByRole('button', { name: 'Download' }).click()
  t.match(await page.getByRole('alert').textContent(), /^the value of db\.id is not a string/, 'a format that cannot hold the data gives no file')
})
