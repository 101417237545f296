/** The search of the documentation. It shows the results in place of the page. */
import { countText } from '../../lib/amounts.ts'

interface Section {
  /** Relative to the first page */
  url: string
  title: string
  heading: string
  text: string
}

const resultsMax = 30
/** Length of the text before and after the first match, in characters */
const contextLength = [60, 180] as const

const field = document.querySelector<HTMLInputElement>('input[type=search]')!
const page = document.querySelector('main')!
const results = document.createElement('main')
const home = field.dataset.home!
let sections: Promise<Section[]> | undefined

field.addEventListener('input', () => { void search() })
field.addEventListener('keydown', ({ key }) => {
  // The index may not have loaded yet.
  if (key === 'Enter') void search().then(() => results.querySelector('a')?.click())
})
addEventListener('keydown', (event) => {
  if (event.key !== '/' || event.target === field) return
  event.preventDefault()
  field.focus()
})

async function search (): Promise<void> {
  const words = field.value.toLowerCase().split(/\s+/).filter((word) => word !== '')
  if (words.length === 0) return showPage()
  const text = field.value
  sections ??= fetch(`${home}search.json`).then((response) => response.json())
  try {
    const found = sectionsWith(words, await sections)
    // The user has typed more in the meantime.
    if (text !== field.value) return
    results.replaceChildren(element('p', 'muted', summaryOf(found.length)), ...found.slice(0, resultsMax).map((section) => result(section, words)))
  } catch {
    sections = undefined
    if (text !== field.value) return
    results.replaceChildren(element('p', 'notice error', 'The search cannot reach the node. Try again.'))
  }
  page.replaceWith(results)
}

function summaryOf (count: number): string {
  if (count === 0) return 'No results'
  if (count > resultsMax) return `The first ${resultsMax} of ${count} results. Add a word to find fewer.`
  return countText(count, 'result')
}

/** Returns the sections that contain all words. Sections with the words in their heading or title come first. */
function sectionsWith (words: string[], all: Section[]): Section[] {
  const matchesIn = (text: string): number => words.filter((word) => text.toLowerCase().includes(word)).length
  const rank = ({ title, heading }: Section): number => matchesIn(heading) * 2 + matchesIn(title)
  return all
    .filter(({ title, heading, text }) => {
      const content = `${title} ${heading} ${text}`.toLowerCase()
      return words.every((word) => content.includes(word))
    })
    .map((section) => ({ section, rank: rank(section) }))
    .sort((a, b) => b.rank - a.rank)
    .map(({ section }) => section)
}

function result ({ url, title, heading, text }: Section, words: string[]): HTMLElement {
  const link = element('a', 'result')
  link.setAttribute('href', `${home}${url}`)
  const first = Math.min(...words.map((word) => text.toLowerCase().indexOf(word)).filter((position) => position >= 0))
  // Starts with a whole word.
  const start = Number.isFinite(first) && first > contextLength[0] ? text.indexOf(' ', first - contextLength[0]) + 1 : 0
  const excerpt = text.slice(start, start + contextLength[0] + contextLength[1])
  link.append(
    element('b', '', heading === title ? title : `${title}: ${heading}`),
    element('span', 'muted', `${start > 0 ? '…' : ''}${excerpt}${start + excerpt.length < text.length ? '…' : ''}`))
  // A link to the current page does not reload it, so the results would stay.
  link.addEventListener('click', () => {
    field.value = ''
    showPage()
  })
  return link
}

function showPage (): void {
  results.replaceWith(page)
  results.replaceChildren()
}

function element (name: string, className = '', text = ''): HTMLElement {
  const created = document.createElement(name)
  created.className = className
  created.textContent = text
  return created
}
