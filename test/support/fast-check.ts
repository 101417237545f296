/* eslint-disable no-restricted-imports -- Tests import fast-check from this module, which sets its seed. */
import { assert, configureGlobal, type IRawProperty, type Parameters } from 'fast-check'
import type { Test } from 'tap'
import { seed } from './seed.ts'

configureGlobal({ seed })

export { default } from 'fast-check'

/** Checks a property as an assertion of the test. Rejects with the smallest input for which the property fails. */
export async function holds<T> (t: Test, property: IRawProperty<T>, parameters?: Parameters<T>): Promise<void> {
  await assert(property, parameters)
  t.pass('the property holds')
}
