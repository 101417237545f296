import { test } from 'tap'
import { matches } from '../../support/matches.ts'
import { voters } from '../cluster-state.ts'
import { Network, withoutHosts } from './network.ts'

const skip = withoutHosts('curl')

test('acknowledges no write on a wiped first node, and lets it join with a list', { skip }, async (t) => {
  const network = new Network(t)
  const addresses = ['10.77.0.1', '10.77.0.2', '10.77.0.3']
  const hosts = addresses.map((address, at) => network.host(`h${at}`, { eth0: { lan: 'lan', address: `${address}/24` } }))
  const first = hosts[0]!
  const apis = addresses.map((address) => `${address}:9000`)
  const curl = (...args: string[]) => first.run('curl', ['-s', '--noproxy', '*', ...args])
  const write = (ack = 'commit') => curl('--json', '{"name":"shop"}', `http://${apis[0]}/tenants?ack=${ack}`)

  const original = first.node()
  await original.listening
  t.match(write(), /"revision":1/, 'a real first start only delays the write')
  for (const host of hosts.slice(1)) host.node({ CHANGEWELL_JOIN: '10.77.0.1:9001' })
  await voters(first, apis)
  await original.kill('SIGKILL')

  for (const ack of ['commit', 'queue']) {
    const wiped = first.node()
    await wiped.listening
    t.match(write(ack), /has created a second cluster/, ack)
    await wiped.kill('SIGKILL')
  }

  first.node({ CHANGEWELL_PEERS: addresses.map((address) => `${address}:9001`).join(',') })
  await voters(first, apis)
  t.equal((await first.get(`http://${apis[0]}/tenants/shop`))?.status, 200)
})

test('names a listen address that the host has lost', { skip }, async (t) => {
  const host = new Network(t).host('h', { eth0: { lan: 'lan', address: '10.77.0.1/24' } })
  await host.node({ CHANGEWELL_PEER_HOST: '10.77.0.1' }).listening
  host.ip('addr del 10.77.0.1/24 dev eth0')
  const { body } = (await host.get('http://127.0.0.1:9000/cluster/health'))!
  matches(t, body, { nodes: [{ risks: [{ problem: /CHANGEWELL_PEER_HOST is 10.77.0.1, which is no longer/ }] }] })
})
