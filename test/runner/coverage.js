import { join, relative } from 'node:path'
import { output, project } from './bundle.js'

/** Maps the coverage of the bundles to the source files of the product. */
export async function reportCoverage () {
  const { Report } = await import('c8')
  const report = new Report({
    tempDirectory: join(output, 'coverage'),
    include: ['.cache/tests/**', '.cache/built/**'],
    exclude: [],
    omitRelative: true,
    mergeAsync: true,
    reporter: ['text-summary', 'html'],
    reportsDirectory: join(project, '.cache/coverage'),
  })
  // With its own filter for source files, `excludeAfterRemap`, c8 reports every line of a bundle as executed.
  const files = await report.getCoverageMapFromAllCoverageFiles()
  files.filter((path) => !/(^|\/)(test|bench|contract|node_modules|\.cache)\//.test(relative(project, path)))
  await report.run()
  process.stdout.write('Coverage of each file: .cache/coverage/index.html\n')
}
