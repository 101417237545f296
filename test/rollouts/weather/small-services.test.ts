/* Rolls out good and bad changes to services with up to three instances. */
import t from 'tap'
import { badKinds } from './bad-kinds.ts'
import { defineTests } from './define-tests.ts'
import { goodKinds } from './good-kinds.ts'

await defineTests(t, { good: Object.values(goodKinds), bad: Object.values(badKinds), sizes: [1, 2, 3] })
