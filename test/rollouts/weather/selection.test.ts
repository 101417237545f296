/* The kinds of matrix.test.ts that need no second cluster, and do not wait for a lost instance. */
import t from 'tap'
import { badKinds } from './bad-kinds.ts'
import { defineTests } from './define-tests.ts'
import { goodKinds } from './good-kinds.ts'

await defineTests(t, {
  good: [goodKinds.redeploy, goodKinds.killedCanary, goodKinds.sharedDefault],
  bad: [badKinds.crashAtStart, badKinds.deletion, badKinds.rejection],
  sizes: [1, 3],
})
