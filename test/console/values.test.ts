import { before, test } from 'tap'
import { fromMarkers, toMarkers } from '../../console/parts/text/invisible.ts'
import { layoutOf, withLayout, withoutLayout } from '../../console/parts/text/text-value.ts'
import fc from '../support/fast-check.ts'
import { startNodeProcess } from '../support/node-process.ts'
import { without } from '../support/requirements.ts'
import { checkout, fill, keys, send, valuesOf } from './data.ts'
import { addConsole, changedLines, openPage, violationsOf } from './page.ts'

const skip = without('chromium')

before(addConsole)

test('gives every text a form that a text field keeps, and restores it exactly', async (t) => {
  const parts = ['a', ' ', '\t', '\n', '\r', '\r\n', '\ufeff', '\u202e', '\0', '\ud83d', '\ude00', '\u{e0001}', '<', 'U+202E>', '<U+003C>', '<U+0041>']
  t.doesNotThrow(() => fc.assert(fc.property(fc.string({ unit: fc.constantFrom(...parts) }), (text) => {
    const layout = layoutOf(text)
    const content = toMarkers(withoutLayout(text, layout))
    return !/[\r\0\ufeff\u202e\p{Cs}]/u.test(content) && withLayout(fromMarkers(content), layout) === text
  }), { numRuns: 5000 }))
})

test('edits a text, and keeps all bytes that the user has not changed', { skip }, async (t) => {
  const { url } = await startNodeProcess(t)
  await fill(url)
  const texts = {
    windows: '\ufeffserver {\r\n\tlisten 80;\r\n}',
    mixed: 'server {\r\n\tlisten 80;\n\r\x1b\u202e <U+202E>\n}\n',
  }
  for (const [key, data] of Object.entries(texts)) await send(url, 'PUT', `${keys}/${key}`, { data })
  const page = await openPage(t, url, 'data/acme/settings')
  await page.getByRole('link', { name: 'windows' }).waitFor()
  t.strictSame(await page.locator('.excerpt').allTextContents(),
    ['{"retries":3}', 'server { ↵ listen 80; ↵ <U+000D><U+001B><U+202E> <U+202E> ↵ } ↵ ', 'server { ↵ listen 80; ↵ }'], 'the list shows the values')

  const editor = page.getByRole('textbox', { name: 'Value' })
  for (const key of Object.keys(texts)) {
    await page.goto(`${url}/#/data/acme/settings/${key}`)
    await page.getByRole('heading', { name: key }).waitFor()
    await page.getByRole('button', { name: 'Edit' }).click()
    for (const press of ['Control+Home', 'ArrowDown', 'End', 'Enter', '#']) await editor.press(press)
    await page.getByRole('button', { name: 'Preview' }).click()
    t.strictSame(await changedLines(page), ['+#'], `the preview of ${key} shows only the new line`)
    await editor.press('Control+Enter')
    await page.getByRole('heading', { name: 'History' }).waitFor()
  }
  const edited = { windows: texts.windows.replace(';', ';\r\n#'), mixed: texts.mixed.replace(';', ';\n#') }
  t.strictSame(await valuesOf(url), { checkout: { retries: 3 }, ...edited })

  await page.goto(`${url}/#/changes/6`)
  await page.getByText('Whole value').click()
  await page.getByText('Text with CRLF line ends and a byte order mark').waitFor()
  t.equal(await page.getByLabel('Value').textContent(), 'server {\n\tlisten 80;\n#\n}')
  t.strictSame(await changedLines(page), ['+#'], 'the page of a change compares lines')
  await page.getByRole('link', { name: 'windows' }).click()
  await page.locator('.history summary').first().click()
  t.strictSame(await changedLines(page), ['+#'], 'the history compares lines')
  await page.locator('.history summary').last().click()
  await page.getByRole('button', { name: 'Revert to this revision' }).click()
  t.strictSame(await changedLines(page.getByRole('form', { name: 'Revert' })), ['-#'], 'a revert compares lines')

  await page.goto(`${url}/#/data/acme/settings/new`)
  await page.getByRole('button', { name: 'Create' }).click()
  await page.getByRole('button', { name: 'Text' }).click()
  await editor.pressSequentially('a')
  await page.getByRole('button', { name: 'Preview' }).click()
  await editor.pressSequentially(' "b"\n')
  await page.getByRole('button', { name: 'Preview' }).click()
  t.strictSame(await changedLines(page), ['+a "b"'], 'a later edit needs a new preview')
  t.strictSame(await violationsOf(page), [])
  t.equal((await valuesOf(url)).new, undefined, 'the preview writes nothing')
  await page.getByRole('button', { name: 'Save' }).click()
  await page.getByText('Revision 8').waitFor()
  t.equal((await valuesOf(url)).new, 'a "b"\n')
})

test('shows invisible characters and differences as markers', { skip }, async (t) => {
  const { url } = await startNodeProcess(t)
  await fill(url)
  const key = encodeURIComponent('a\u202egpj.exe')
  await send(url, 'PUT', `${keys}/${key}`, { data: { 'b\u2066': 'c\u009b\u202e' }, message: 'd\u202e', tags: ['e\u202e'] })
  for (const data of ['a\nb\n', 'a\r\nb', '3', 3]) await send(url, 'PUT', checkout, { data })
  const page = await openPage(t, url)
  const markers = { 'data/acme/settings': 4, changes: 5, 'changes/4': 6, 'search?text=gpj': 4, [`data/acme/${key}`]: 2, [`data/acme/settings/${key}`]: 5 }
  for (const [path, count] of Object.entries(markers)) {
    await page.goto(`${url}/#/${path}`)
    await page.waitForFunction((wanted) => document.querySelectorAll('mark').length === wanted, count)
    t.notMatch(await page.content(), /[\u202e\u2066\u009b]/, path)
  }
  t.equal(await page.getByRole('heading', { level: 1 }).last().textContent(), 'a<U+202E>gpj.exe')
  t.strictSame(await violationsOf(page), [])
  await page.getByRole('button', { name: 'Edit' }).click()
  const editor = page.getByRole('textbox', { name: 'Value' })
  t.equal(await editor.inputValue(), '{\n  "b<U+2066>": "c<U+009B><U+202E>"\n}')
  await editor.fill((await editor.inputValue()).replace('"c', '"C'))
  await page.getByRole('button', { name: 'Preview' }).click()
  await page.getByRole('button', { name: 'Save' }).click()
  await page.getByText('Revision 9').waitFor()
  t.strictSame((await valuesOf(url))['a\u202egpj.exe'], { 'b\u2066': 'C\u009b\u202e' })

  for (const [revision, lines] of [[6, ['-a', '-b', '+a<U+000D>', '+b']], [8, ['-"3"', '+3']]] as const) {
    await page.goto(`${url}/#/changes/${revision}`)
    await page.getByRole('heading', { name: `Revision ${revision}` }).waitFor()
    t.strictSame(await changedLines(page), lines)
  }
})

test('follows an address that changes before the first frame', { skip }, async (t) => {
  const { url } = await startNodeProcess(t)
  await fill(url)
  const page = await openPage(t, url)
  await page.addInitScript(() => addEventListener('DOMContentLoaded', () => { location.hash = '#/data/acme/settings' }))
  await page.reload()
  t.equal(await page.getByRole('link', { name: 'checkout' }).getAttribute('href'), '#/data/acme/settings/checkout')
})
