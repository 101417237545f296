/* The cost of tests is their CPU time in units of a fixed piece of work, so it is about the same on each computer. */

/** Does the fixed work, and returns its CPU time in seconds. A change here changes the cost in `.ci/run`. */
export function measureUnit () {
  const start = process.cpuUsage()
  const rows = Array.from({ length: 3000 }, (_, at) => ({ key: `key-${at * 7919 % 3000}`, data: [at] }))
  JSON.parse(JSON.stringify(rows)).sort((a, b) => a.key < b.key ? -1 : 1)
  const { user, system } = process.cpuUsage(start)
  return (user + system) / 1e6
}

/** Returns the cost in thousands of units. Each result has a unit that was measured under the load of its run. */
export function costOf (results) {
  const units = results.flatMap(({ unitSeconds }) => unitSeconds ?? []).sort((a, b) => a - b)
  // The median ignores the measurements that include a garbage collection.
  const unitSeconds = units[Math.floor(units.length / 2)]
  const cpuSeconds = results.reduce((sum, result) => sum + result.cpuSeconds, 0)
  return Math.round(cpuSeconds / unitSeconds / 1000)
}
