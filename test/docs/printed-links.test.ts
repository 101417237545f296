import { test } from 'tap'
import { anchorsOf, readPages } from './pages.ts'

/**
 * The links into the manual that a release prints or ships outside the manual, by the first release that has them.
 * People follow them long after the release, so add the links of each new release, and never remove one.
 */
const printed: Record<string, string[]> = {
  '0.1.0 of 2026-11-26': [
    // The error for an invalid discovery provider.
    'operating/discovery.md',
    // The chart, the manifests and the compose file.
    'operating/access.md', 'operating/kubernetes.md', 'operating/tls.md', 'reference/settings.md',
    // `changewell docs`.
    'reference/errors.md',
  ],
  '0.1.0 of 2026-12-26': [
    // The banner of a node and the console link to `/docs/`.
    'README.md',
    // The chart and the manifests.
    'operating/backup.md', 'operating/kubernetes.md#scrape-metrics',
    // `changewell docs`.
    'operating/command-line.md#connect-to-a-cluster',
  ],
  '0.2.0': [
    // `changewell auth enable` refers to this subject.
    'operating/access.md#replace-a-lost-token',
    // The alert rules.
    'operating/disk-full.md', 'operating/election-times.md', 'operating/health-and-metrics.md#set-up-alerts',
    'operating/troubleshooting.md', 'operating/upgrades.md', 'operating/webhooks.md',
    // The examples in deploy/delivery.
    'operating/delivery.md',
  ],
  '0.3.0': [
    // The unit for `run`, and the image for `sync`.
    'operating/run.md', 'start/command.md',
  ],
}

const texts = new Map((await readPages()).map(({ path, text }) => [path, text]))

function exists (link: string): boolean {
  const [page, anchor] = link.split('#')
  const text = texts.get(`docs/${page}`)
  return text !== undefined && (anchor === undefined || anchorsOf(text).includes(anchor))
}

for (const [release, links] of Object.entries(printed)) {
  test(`keeps the pages and headings to which release ${release} links`, async (t) => {
    t.strictSame(links.filter((link) => !exists(link)), [])
  })
}
