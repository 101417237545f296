/*
 * Rolls out each kind of change to services of each size, with one process for each instance. To run a part:
 *
 *     WEATHER_KINDS=calm,hang WEATHER_SIZES=1,3 node test/run.js test/rollouts/weather/matrix.test.ts
 */
import t from 'tap'
import { badKinds } from './bad-kinds.ts'
import { defineTests } from './define-tests.ts'
import { goodKinds } from './good-kinds.ts'

const known = Object.keys({ ...goodKinds, ...badKinds })
const names = process.env.WEATHER_KINDS?.split(',') ?? known
const unknown = names.find((name) => !known.includes(name))
if (unknown !== undefined) throw new Error(`Unknown kind "${unknown}". Set WEATHER_KINDS to some of: ${known.join(',')}`)

const sizes = (process.env.WEATHER_SIZES ?? '1,2,3,40').split(',').map(Number)
if (!sizes.every((size) => Number.isInteger(size) && size > 0)) throw new Error('Invalid size. Set WEATHER_SIZES to a list such as 1,3.')

function selected<Kind> (kinds: Record<string, Kind>): Kind[] {
  return Object.entries(kinds).flatMap(([name, kind]) => names.includes(name) ? [kind] : [])
}

await defineTests(t, { good: selected(goodKinds), bad: selected(badKinds), sizes })
