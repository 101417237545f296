import markdown from '@eslint/markdown'
import neostandard from 'neostandard'
import fixedSeeds from './test/lint/fixed-seeds.js'
import imports from './test/lint/imports.js'
import changewell from './test/lint/plain-english.js'
import strictChecks from './test/lint/strict-checks.js'

const code = ['**/*.{js,mjs,ts,tsx}']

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
    files: ['{cli/writes,plugins/writes,plugins/rollouts,plugins/trials,model/rollout}/**/*.ts'],
    rules: {
      complexity: ['error', 20],
      '@stylistic/max-len': ['error', { code: 100, ignoreUrls: true }],
    },
  },
  { files: ['{test,clients/contract,clients/*/test}/**/*.{ts,tsx}'], rules: fixedSeeds },
  { files: code, plugins: { structure: { rules: { imports } } }, rules: { 'structure/imports': 'error' } },
  {
    files: ['{app,cli,plugins,discovery,storage,presentation,formats,model,lib}/**/*.ts'],
    ignores: ['app/config*.ts'],
    rules: { 'no-restricted-properties': ['error', { object: 'process', property: 'env', message: 'Add a setting to app/config.ts.' }] },
  },
  { files: ['**/*.md'], plugins: { changewell, markdown }, language: 'markdown/gfm', rules: { 'changewell/plain-english': 'error' } },
  // These files contain the phrases that the rule reports.
  { files: ['test/lint/*'], rules: { 'changewell/plain-english': 'off' } },
]
