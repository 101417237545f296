import markdown from '@eslint/markdown'
import neostandard from 'neostandard'
import fixedSeeds from './test/lint/fixed-seeds.js'
import imports, { folderCycles } from './test/lint/imports.js'
import olderFolders from './test/lint/older-folders.js'
import changewell from './test/lint/plain-english.js'
import strictChecks from './test/lint/strict-checks.js'

const code = ['**/*.{js,mjs,ts,tsx}']
const testsAndBenchmarks = '{test,bench,clients/contract,clients/*/contract,clients/*/test}/**'

export default [
  { ignores: ['**/dist', '**/target', 'data', '.cache', 'node_modules'] },
  ...neostandard({ ts: true }).map((config) => ({ files: code, ...config })),
  {
    files: code,
    plugins: { changewell },
    rules: {
      '@stylistic/max-len': ['error', { code: 120, ignoreUrls: true, ignoreStrings: true, ignoreTemplateLiterals: true }],
      'no-restricted-syntax': ['error', ...strictChecks],
      'no-void': 'off',
      'changewell/plain-english': 'error',
    },
  },
  {
    files: code,
    ignores: [testsAndBenchmarks, '*.js', ...olderFolders.map((folder) => `${folder}/*`)],
    rules: {
      complexity: ['error', 20],
      '@stylistic/max-len': ['error', { code: 100, ignoreUrls: true }],
    },
  },
  { files: ['{test,clients/contract,clients/*/test}/**/*.{ts,tsx}'], rules: fixedSeeds },
  {
    files: code,
    plugins: { structure: { rules: { imports } } },
    settings: { folderCycles },
    rules: { 'structure/imports': 'error' },
  },
  {
    files: ['{app,cli,plugins,discovery,storage,presentation,formats,model,lib}/**/*.ts'],
    ignores: ['app/config*.ts'],
    rules: { 'no-restricted-properties': ['error', { object: 'process', property: 'env', message: 'Add a setting to app/config.ts.' }] },
  },
  { files: ['**/*.md'], plugins: { changewell, markdown }, language: 'markdown/gfm', rules: { 'changewell/plain-english': 'error' } },
  // These files contain the phrases that the rule reports.
  { files: ['test/lint/*'], rules: { 'changewell/plain-english': 'off' } },
]
