/*
 * Converts the Markdown files of the documentation to web pages, and creates the index for their search. The pages need
 * no JavaScript except for the search.
 */
import { copyFileSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, dirname, extname, join, posix } from 'node:path'
import { fileURLToPath } from 'node:url'
import { Marked } from 'marked'
import { gfmHeadingId } from 'marked-gfm-heading-id'

const project = fileURLToPath(new URL('../..', import.meta.url))
const index = 'docs/README.md'

/**
 * @typedef {object} Page
 * @property {string} source path of the Markdown file, relative to the project
 * @property {string} address relative to the first page, such as `start/undo`; empty for the first page
 * @property {string} text
 * @property {string} title
 */

/**
 * Writes one HTML file for each page, the images, and `search.json`.
 *
 * @param {string} directory for the output
 * @param {Map<string, string>} bundles the names with a hash of `styles.css`, `icon.svg` and `documentation-search.js`
 */
export function buildDocumentation (directory, bundles) {
  const sources = readdirSync(join(project, 'docs'), { recursive: true, encoding: 'utf8' })
    .filter((name) => extname(name) === '.md').map((name) => posix.join('docs', ...name.split(/[\\/]/)))
  const pages = new Map([...sources.sort(), 'clients/node/README.md', 'clients/java/README.md', 'clients/go/README.md', 'clients/python/README.md'].map((source) => {
    const text = readFileSync(join(project, source), 'utf8')
    const title = /^# (.+)$/m.exec(text)?.[1]?.replaceAll('`', '') ?? source
    return [source, { source, address: addressOf(source), text, title }]
  }))
  const menu = menuOf(pages)
  /** @type {object[]} */
  const sections = []
  for (const page of pages.values()) {
    const { html, images } = render(page, pages)
    sections.push(...sectionsOf(page, html))
    const file = join(directory, `${page.address || 'index'}.html`)
    mkdirSync(dirname(file), { recursive: true })
    writeFileSync(file, pageHtml(page, html, menu, bundles))
    for (const image of images) {
      mkdirSync(join(directory, 'images'), { recursive: true })
      copyFileSync(join(project, image), join(directory, 'images', basename(image)))
    }
  }
  writeFileSync(join(directory, 'search.json'), JSON.stringify(sections))
}

/** @param {string} source */
function addressOf (source) {
  return source.replace(/^docs\//, '').replace(/(^|\/)README\.md$/, '').replace(/\.md$/, '')
}

/**
 * Returns the relative URL of another page or of a file. The node can be behind a proxy with a path prefix.
 *
 * @param {Page} from
 * @param {string} address
 */
function relativeUrl (from, address) {
  return `${'../'.repeat(from.address.split('/').length - 1)}${address}` || './'
}

/**
 * Returns the groups of the menu: the second-level headings of the first page, and the pages to which it links.
 *
 * @param {Map<string, Page>} pages
 */
function menuOf (pages) {
  /** @type {{ heading: string, pages: Page[] }[]} */
  const groups = [{ heading: 'Start here', pages: [] }]
  const marked = new Marked()
  marked.walkTokens(marked.lexer(pages.get(index)?.text ?? ''), (token) => {
    if (token.type === 'heading' && token.depth === 2) groups.push({ heading: token.text, pages: [] })
    const page = token.type === 'link' ? pages.get(posix.join('docs', token.href)) : undefined
    if (page !== undefined) groups.at(-1)?.pages.push(page)
  })
  return groups.filter((group) => group.pages.length > 0)
}

/**
 * @param {Page} page
 * @param {Map<string, Page>} pages
 */
function render (page, pages) {
  /** @type {string[]} */
  const images = []
  const marked = new Marked(gfmHeadingId(), {
    renderer: {
      link ({ href, tokens }) {
        const text = this.parser.parseInline(tokens)
        if (/^[a-z]+:|^#/.test(href)) return `<a href="${escaped(href)}">${text}</a>`
        const [file = '', anchor] = href.split('#')
        const target = pages.get(posix.join(posix.dirname(page.source), file))
        // A node does not serve the other files of the project.
        if (target === undefined) return text
        return `<a href="${relativeUrl(page, target.address)}${anchor === undefined ? '' : `#${anchor}`}">${text}</a>`
      },
      image ({ href, text }) {
        images.push(posix.join(posix.dirname(page.source), href))
        return `<img src="${relativeUrl(page, `images/${basename(href)}`)}" alt="${escaped(text)}">`
      },
    },
  })
  const html = /** @type {string} */ (marked.parse(page.text))
  // The keyboard can scroll only elements that can have the focus.
  const scrollable = html.replaceAll('<pre>', '<pre tabindex="0">')
    .replace(/<table>.*?<\/table>/gs, '<div class="scroll" tabindex="0">$&</div>')
  return { html: scrollable, images }
}

/**
 * Splits a page at its headings for the search.
 *
 * @param {Page} page
 * @param {string} html
 */
function sectionsOf ({ address, title }, html) {
  return html.split(/(?=<h[1-6] id=)/).filter((part) => part.trim() !== '').map((part) => {
    const [, id = '', heading = ''] = /^<h[1-6] id="([^"]*)">(.*?)<\/h/s.exec(part) ?? []
    const text = plain(part.replace(/^<h[1-6].*?<\/h[1-6]>/s, ''))
    return { url: `${address}#${id}`, title, heading: plain(heading), text }
  })
}

/** @param {string} html */
function plain (html) {
  const entities = { '&lt;': '<', '&gt;': '>', '&quot;': '"', '&#39;': "'", '&amp;': '&' }
  return html.replace(/<\/?(a|code|em|strong)\b[^>]*>/g, '').replace(/<[^>]+>/g, ' ').replace(/&(lt|gt|quot|#39|amp);/g, (entity) => entities[/** @type {'&lt;'} */ (entity)])
    .replace(/\s+/g, ' ').trim()
}

/** @param {string} text */
function escaped (text) {
  return text.replace(/&(?!\w+;|#)/g, '&amp;').replaceAll('<', '&lt;').replaceAll('"', '&quot;')
}

/**
 * @param {Page} page
 * @param {string} html
 * @param {ReturnType<typeof menuOf>} menu
 * @param {Map<string, string>} bundles
 */
function pageHtml (page, html, menu, bundles) {
  const home = relativeUrl(page, '')
  const root = `${home}../`
  const [style, icon, script] = ['styles.css', 'icon.svg', 'documentation-search.js'].map((name) => bundles.get(name))
  const groups = menu.map(({ heading, pages }) => `<h2>${escaped(heading)}</h2>
<ul>
${pages.map((other) => `<li><a href="${relativeUrl(page, other.address)}"${other === page ? ' aria-current="page"' : ''}>${escaped(other.title)}</a></li>`).join('\n')}
</ul>`)
  return `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width">
<meta name="color-scheme" content="light dark">
<title>${escaped(page.title)} · Changewell</title>
<link rel="icon" href="${root}console/${icon}">
<link rel="stylesheet" href="${root}console/${style}">
<script type="module" src="${root}console/${script}"></script>
<header class="top">
<a class="brand" href="${root}"><img src="${root}console/${icon}" width="22" height="22" alt="">Changewell</a>
<nav aria-label="Pages">
<a href="${root}">Console</a>
<a href="${home}" aria-current="page">Documentation</a>
<a href="${root}documentation">API</a>
</nav>
<input type="search" placeholder="Search the documentation" aria-label="Search the documentation" data-home="${home}">
</header>
<div class="documentation">
<main>
${html}</main>
<nav aria-label="Documentation">
${groups.join('\n')}
</nav>
</div>
</html>
`
}
