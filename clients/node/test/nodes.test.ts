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
  const [first, , second, , third] = sequence(nodes, 6)
  t.strictSame([first, second, third].sort(), ['https://10.0.0.1:9000', 'https://10.0.0.2:9000', 'https://config.example'])
  t.strictSame(sequence(nodes, 6), [first, current.base, second, current.base, third, current.base])
  nodes.skip({ ...current, base: first! })
  t.equal(nodes.current, current, 'another request has already skipped this node')
  t.throws(() => new Nodes([]), TypeError)
})

t.test('spreads clients over the addresses of the cluster', async (t) => {
  const firsts = Array.from({ length: 200 }, () => {
    const nodes = new Nodes('http://config.example')
    nodes.setCluster('a')
    nodes.learn(nodes.current, 'a', ['a:1', 'b:1', 'c:1'])
    return sequence(nodes, 1)[0]
  })
  t.equal(new Set(firsts).size, 3)
})

t.test('ignores the addresses of another cluster than that of the copy', async (t) => {
  const nodes = new Nodes('http://config.example')
  nodes.setCluster('a')
  nodes.learn(nodes.current, 'b', ['10.0.0.1:9000'])
  t.strictSame(sequence(nodes, 2), ['http://config.example', 'http://config.example'])
})
