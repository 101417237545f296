/* Rolls out bad changes to services with 40 instances. */
import t from 'tap'
import { badKinds } from './bad-kinds.ts'
import { defineTests } from './define-tests.ts'

await defineTests(t, { good: [], bad: Object.values(badKinds), sizes: [40] })
