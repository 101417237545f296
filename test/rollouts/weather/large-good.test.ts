/* Rolls out good changes to services with 40 instances. */
import t from 'tap'
import { defineTests } from './define-tests.ts'
import { goodKinds } from './good-kinds.ts'

await defineTests(t, { good: Object.values(goodKinds), bad: [], sizes: [40] })
