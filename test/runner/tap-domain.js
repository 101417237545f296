/*
 * Replaces the package async-hook-domain in the bundles of the tests. With that package, tap tracks every promise to
 * find the test that caused an uncaught error, which slows down all asynchronous code. Here, the running test fails.
 */
import { tap } from '@tapjs/core'

export class Domain {
  constructor (onerror) {
    this.onerror = onerror
  }

  destroy () {}
}

// Node.js also reports unhandled rejections with this event.
process.on('uncaughtException', (error, origin) => {
  let test = tap()
  while (test.activeSubtests?.size > 0) [test] = test.activeSubtests
  test.hookDomain.onerror(error, origin)
})
