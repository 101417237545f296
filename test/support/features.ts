/*
 * With TEST_ONLY_STORE=1, the helpers in this folder build nodes from the first list of app/server.ts. See test/store.
 * The public `startNode` of `changewell/server` always has all features.
 */

export function hasOnlyStore (): boolean {
  return process.env.TEST_ONLY_STORE === '1'
}

/** Returns the option for `buildServer`. */
export function featuresOption (): { features?: [] } {
  return hasOnlyStore() ? { features: [] } : {}
}
