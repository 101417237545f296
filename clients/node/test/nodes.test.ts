import t from 'tap'
import { Nodes } from '../src/nodes.ts'

/** Returns the URLs of the next nodes, if each request fails. */
function sequence (nodes: Nodes, length: number): string[] {
  return Array.from({ length }, () => {
    nodes.skip(nodes.current)
    return nodes.current.base
  })
}

t.test('tries the configured URLs before each address of the cluster', async (t) => {
  const nodes = new Nodes('https://user:secret@config.example/changewell/')
  const { current } = nodes
  t.equal(current.base, 'https://config.example/changewell')
  nodes.setCluster('a')
  nodes.learn(current, 'a', ['10.0.0.1:9000', 'config.example', '', '10.0.0.2:9000'])
  t.strictSame(sequence(nodes, 1), [current.base], 'a lost connection does not bypass the URL')
  const [first, , second, , third] = sequence(nodes, 6)
  t.strictSame([first, second, third].sort(), ['https://10.0.0.1:9000', 'https://10.0.0.2:9000', 'https://config.example'])
  t.strictSame(sequence(nodes, 7), [current.base, first, current.base, second, current.base, third, current.base])
  nodes.skip({ ...current, base: first! })
  t.equal(nodes.current, current, 'another request has already skipped this node')
  t.throws(() => new Nodes([]), TypeError)
})

t.test('spreads clients over the addresses of the cluster', async (t) => {
  const firsts = Array.from({ length: 200 }, () => {
    const nodes = new Nodes('http://config.example')
    nodes.setCluster('a')
    nodes.learn(nodes.current, 'a', ['a:1', 'b:1', 'c:1'])
    return sequence(nodes, 2)[1]
  })
  t.equal(new Set(firsts).size, 3)
})

/** Returns the learnt URLs. */
function learntFrom (url: string, ...lists: string[][]): string[] {
  const nodes = new Nodes(url)
  nodes.setCluster('a')
  for (const addresses of lists) nodes.learn(nodes.current, 'a', addresses)
  return [...new Set(sequence(nodes, 200))].filter((each) => each !== url)
}

t.test('takes loopback addresses only from a node on this host', async (t) => {
  const loopback = ['127.0.0.2:1', 'localhost:1', '[::1]:1', '[::ffff:127.0.0.1]:1', '0.0.0.0:1']
  t.strictSame(learntFrom('http://config.example', [...loopback, '127.example:1']), ['http://127.example:1'])
  t.equal(learntFrom('http://localhost:9000', loopback).length, loopback.length)
})

t.test('forgets removed members, and keeps at most 32', async (t) => {
  t.strictSame(learntFrom('http://config.example', ['old:1'], ['new:1']), ['http://new:1'])
  t.equal(learntFrom('http://config.example', Array.from({ length: 50 }, (_, at) => `node-${at}:1`)).length, 32)
})

t.test('ignores the addresses of another cluster than that of the copy', async (t) => {
  const nodes = new Nodes('http://config.example')
  nodes.setCluster('a')
  nodes.learn(nodes.current, 'b', ['10.0.0.1:9000'])
  t.strictSame(sequence(nodes, 2), ['http://config.example', 'http://config.example'])
})
