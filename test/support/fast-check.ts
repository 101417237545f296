/* eslint-disable no-restricted-imports -- Tests import fast-check from this module, which sets its seed. */
import { configureGlobal } from 'fast-check'
import { seed } from './seed.ts'

configureGlobal({ seed })

export { default } from 'fast-check'
