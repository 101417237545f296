/* With TEST_ONLY_STORE=1, all nodes of a test have only the first list of app/server.ts. See test/store. */

export function hasOnlyStore (): boolean {
  return process.env.TEST_ONLY_STORE === '1'
}

/** Returns the option for `buildServer`. */
export function featuresOption (): { features?: [] } {
  return hasOnlyStore() ? { features: [] } : {}
}
