/*
 * The source of all random inputs and faults in tests. `npm run test:explore` runs each test file that imports this
 * module with a new seed, so helpers that most tests load must not import it.
 */

/** The same in each run, unless `node test/run.js --seed N` sets the environment variable TEST_SEED. */
export const seed: number = integerFrom('TEST_SEED') ?? 1

/** Returns consecutive seeds, starting with `seed`. For a longer run, the environment variable SEEDS sets the count. */
export function seeds (count: number): number[] {
  return Array.from({ length: integerFrom('SEEDS') ?? count }, (_, at) => seed + at)
}

function integerFrom (variable: string): number | null {
  const text = process.env[variable] ?? ''
  if (text === '') return null
  if (!/^\d{1,15}$/.test(text)) throw new Error(`${variable} must be an integer without a sign, got "${text}"`)
  return Number(text)
}
