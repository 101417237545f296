/* Plans the rounds of the model test from a seed. */
import type { Random } from '../../support/random.ts'
import { keys } from './consumers.ts'

export const tenants = ['acme', 'acme/prod', 'acme/prod/canary']

export interface Put {
  tenant: string
  key: string
  /** Unique. It starts with `good`, `bad` or `crash`. */
  value: string
  isLeased: boolean
  undoes: boolean
  bakes: boolean
}

export type Fault = 'none' | 'frozen node' | 'slow consumer' | 'disturbed consumer' | 'trimming'

/** The puts of a round overlap. Afterwards, the fault ends and all consumers must become current. */
export interface Round {
  fault: Fault
  puts: Put[]
}

type Quality = 'good' | 'bad' | 'crash'

/** Each seed has these rounds, in its own order and with its own tenants, keys and options. */
const required: Array<[Fault, ...Quality[]]> = [
  ['none', 'good'],
  ['none', 'good', 'good'],
  ['none', 'bad'],
  ['none', 'crash'],
  ['frozen node', 'bad'],
  ['frozen node', 'good'],
  ['disturbed consumer', 'good'],
  ['trimming', 'good', 'bad'],
]

const faults: Fault[] = ['none', 'frozen node', 'slow consumer', 'disturbed consumer', 'trimming']

/** @param extra the number of rounds with random faults and values */
export function planRounds (random: Random, extra: number): Round[] {
  let count = 0
  function put (quality: Quality): Put {
    return {
      // Only `run` crashes, and it reads the second tenant.
      tenant: quality === 'crash' ? tenants[1]! : random.pick(tenants),
      key: random.pick(keys),
      value: `${quality}-${++count}`,
      isLeased: random.percent(25),
      undoes: random.percent(80),
      bakes: quality === 'crash' || random.percent(15),
    }
  }
  function round ([fault, ...qualities]: [Fault, ...Quality[]]): Round {
    const puts = qualities.map(put)
    // Otherwise, the order of the two puts would decide which consumers read them.
    if (puts[1]?.key === puts[0]!.key) puts[1].tenant = puts[0]!.tenant
    return { fault, puts }
  }
  const quality = (): Quality => random.percent(60) ? 'good' : 'bad'
  const others = Array.from({ length: extra }, () => round([random.pick(faults), quality(), quality()]))
  const undone = (quality: Quality, tenant: number, fields: Partial<Put>): Put => (
    { ...put(quality), tenant: tenants[tenant]!, undoes: true, isLeased: false, ...fields })
  // These rounds need a canary without a collection of its own.
  const fixed: Round[] = [
    { fault: 'slow consumer', puts: [undone('good', 1, { key: 'A' }), undone('bad', 1, { key: 'B', undoes: false })] },
    { fault: 'none', puts: [undone('bad', 1, { isLeased: true })] },
    { fault: 'none', puts: [undone('bad', 2, {})] },
  ]
  return [...fixed, ...random.shuffled([...required.map(round), ...others])]
}
