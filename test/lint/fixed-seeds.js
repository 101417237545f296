import strictChecks from './strict-checks.js'

const message = 'A failure must be repeatable. Use Random with the seed from test/support/seed.ts.'
const seedValue = ":matches(NewExpression[callee.name='Random'], VariableDeclarator[id.name=/seed$/i], Property[key.name='seed'])"
const selectors = [
  "CallExpression[callee.object.name='Math'][callee.property.name='random']",
  `${seedValue} Identifier[name=/^(Date|performance|process|crypto|randomBytes)$/]`,
]

/** Rules for tests that refuse random numbers without a fixed seed. */
export default {
  // These options replace those for all files, so they repeat them.
  'no-restricted-syntax': ['error', ...strictChecks, ...selectors.map((selector) => ({ selector, message }))],
  'no-restricted-imports': [
    'error',
    { name: 'fast-check', message: 'Import test/support/fast-check.ts, which sets the seed.' },
    { name: 'node:crypto', importNames: ['randomInt'], message },
  ],
}
