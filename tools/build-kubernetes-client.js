/*
 * Bundles lib/kubernetes-client.ts, and appends the licenses of its packages to third-party-licenses.txt.
 *
 * Usage: node tools/build-kubernetes-client.js FOLDER
 */
import { appendFileSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { build } from 'esbuild'
import { editedSource } from './edited-source.js'
import { licensesOf } from './licenses.js'

const [, , folder] = process.argv

const { metafile } = await build({
  entryPoints: ['lib/kubernetes-client.ts'],
  outdir: join(folder, 'lib'),
  bundle: true,
  external: Object.keys(JSON.parse(readFileSync('package.json', 'utf8')).dependencies),
  format: 'esm',
  platform: 'node',
  target: 'node20',
  // The names stay, for stack traces.
  minifyWhitespace: true,
  lineLimit: 200,
  // Some of the packages are CommonJS modules.
  banner: { js: "const require = process.getBuiltinModule('module').createRequire(import.meta.url);" },
  plugins: [{ name: 'deprecations', setup: avoidDeprecations }],
  metafile: true,
  logLevel: 'warning',
})
// jsonpath-plus contains a copy of these packages.
const embedded = ['jsep', '@jsep-plugin/assignment', '@jsep-plugin/regex'].map((name) => `node_modules/${name}`)
appendFileSync(join(folder, 'third-party-licenses.txt'), `\n\n${licensesOf([...Object.keys(metafile.inputs), ...embedded])}`)

/**
 * Node.js warns if code outside node_modules uses `punycode` or `url.parse`. node-fetch needs the former only for an
 * unused replacement of `URL`, and passes only normalized URLs to the latter.
 *
 * @param {import('esbuild').PluginBuild} plugin
 */
function avoidDeprecations ({ onLoad }) {
  onLoad({ filter: /node-fetch.lib.index\.js$/ }, ({ path }) => ({
    contents: editedSource(path, {
      "require('whatwg-url')": "require('url')",
      '= Url.parse;': '= (text) => new Url.Url().parse(text);',
    }),
  }))
}
