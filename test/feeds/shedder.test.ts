import { test } from 'tap'
import { isEmptier, Shedder } from '../../plugins/feed/moves/shedder.ts'

/** Five minutes. */
const rounds = 150

/** Returns the numbers of streams afterwards. `targetOf` picks the node that an attempt reaches. */
function simulate (counts: number[], targetOf: (from: number, attempt: number) => number) {
  const totals = { attempts: 0, moves: 0 }
  const nodes = counts.map(() => ({ shedder: new Shedder(), streams: new Set<any>() }))
  function open (at: number): void {
    const stream = {
      canMove: true,
      hasEnded: false,
      askToMove (load: string) {
        const target = targetOf(at, totals.attempts++)
        if (!isEmptier(nodes[target]!.streams.size, Number(load))) return
        stream.hasEnded = nodes[at]!.streams.delete(stream)
        totals.moves++
        open(target)
      },
    }
    nodes[at]!.streams.add(stream)
  }
  counts.forEach((count, at) => { for (let n = 0; n < count; n++) open(at) })
  for (let round = 0; round < rounds; round++) {
    for (const node of nodes) {
      const peers = nodes.filter((each) => each !== node).map(({ streams }) => streams.size)
      node.shedder.runRound([...node.streams], peers, false)
    }
  }
  return { spread: nodes.map(({ streams }) => streams.size), ...totals }
}

test('spreads readers behind a load balancer within 20 % of even, and moves few twice', async (t) => {
  for (const counts of [[213, 87, 0], [45, 45, 0], [1500, 1500, 0], [9000, 0, 0], [500, 500, 500, 500, 0]]) {
    const { spread, moves } = simulate(counts, (_from, attempt) => attempt % counts.length)
    const mean = counts.reduce((sum, each) => sum + each) / counts.length
    t.ok(spread.every((count) => Math.abs(count / mean - 1) <= 0.2), `${counts.join('/')} becomes ${spread.join('/')}`)
    t.ok(moves <= 1.5 * counts.reduce((sum, each) => sum + Math.max(0, each - mean), 0), `${moves} moves`)
  }
})

test('asks no reader if the nodes are about even', async (t) => {
  for (const counts of [[106, 105, 92], [3, 0, 0], [5000]]) t.equal(simulate(counts, () => 0).attempts, 0, counts.join('/'))
})

test('rarely asks readers that know only one node', async (t) => {
  t.strictSame(simulate([9000, 0, 0], (from) => from), { spread: [9000, 0, 0], attempts: rounds, moves: 0 })
  t.equal(simulate([4, 0, 0], (from) => from).attempts, 4 * Math.ceil(Math.log2(rounds)))
})

test('reaches the readers that can move behind older ones that stay', async (t) => {
  const streams = Array.from({ length: 400 }, (_, at) => ({
    canMove: true, hasEnded: false, askToMove () { this.hasEnded = at >= 200 },
  }))
  const shedder = new Shedder()
  for (let round = 0; round < rounds; round++) shedder.runRound(streams.filter(({ hasEnded }) => !hasEnded), [0], true)
  const moved = streams.filter(({ hasEnded }) => hasEnded).length
  t.ok(moved >= 160, `${moved} of 200 have moved`)
})
