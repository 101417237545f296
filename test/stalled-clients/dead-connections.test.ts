import { readFileSync } from 'node:fs'
import { connect } from 'node:net'
import { test } from 'tap'
import { unacknowledged } from '../../plugins/http/stalled-clients/dead-connections.ts'
import { Network, withoutHosts } from '../discovery/network/network.ts'
import { startNode } from '../support/node.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'

test('frees the streams of clients that disappear from the network', { skip: withoutHosts() }, async (t) => {
  const network = new Network(t)
  const [server, monitor, busy, idle] = ['1', '2', '3', '4'].map((n) => (
    network.host(`h${n}`, { eth0: { lan: 'common', address: `10.77.0.${n}/24` } }))) as [Host, Host, Host, Host]
  const node = server.node({ CHANGEWELL_DATA_DIR: tempDir(t), CHANGEWELL_STREAM_HEARTBEAT_SECONDS: '3600' })
  await node.listening
  const url = 'http://10.77.0.1:9000'
  const follow = (host: Host, query: string): void => {
    host.start('curl', ['-sN', '-o', '/dev/null', '-H', 'accept: text/event-stream', `${url}/changes?${query}`])
  }
  const streams = (): number => Number(/^changewell_feed_streams (\d+)$/m.exec(monitor.run('curl', ['-sf', `${url}/metrics`]))?.[1])
  follow(monitor, 'since=0')
  follow(busy, 'since=0')
  follow(idle, 'tag=none')
  await waitFor(() => streams() === 3, 'three streams')
  for (const host of [busy, idle]) host.ip('link set eth0 down')
  // The busy stream has unacknowledged data. Nothing is sent on the idle stream.
  monitor.run('curl', ['-sf', '--json', '{"data":1}', `${url}/changes`])
  await t.resolves(waitFor(() => streams() === 1, 'the node to close both streams', 180))
})

test('uses TCP keepalive on all listeners', { skip: process.platform !== 'linux' && 'reads /proc' }, async (t) => {
  const { app, url } = await startNode(t)
  for (const listener of [url, await app.listeners.openPlain('127.0.0.1', 0)]) {
    const port = Number(new URL(listener).port)
    const socket = connect(port, '127.0.0.1')
    t.teardown(() => { socket.destroy() })
    // The table has the local port of the node, the state (01 is established) and the timer (02 is keepalive).
    const line = new RegExp(`:${port.toString(16).toUpperCase().padStart(4, '0')} \\w+:\\w+ 01 \\w+:\\w+ 02:`)
    await t.resolves(waitFor(() => line.test(readFileSync('/proc/self/net/tcp', 'latin1')), 'the keepalive timer'))
  }
})

type Host = ReturnType<Network['host']>

test('reads the number of retransmissions from the connection tables of Linux', async (t) => {
  const line = (rest: string): string => `   1: 0100000A:2328 ${rest} 0        0 1094260 1 000000006e4cb5f0 100 0 0 10 0\n`
  t.strictSame(unacknowledged(
    '  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode\n' +
    line('0300000A:C350 01 00000010:00000000 01:00000ABC 00000008    0') +
    line('0400000A:C351 01 00000010:00000000 01:00000ABC 00000007    0') +
    line('0500000A:C352 01 00000000:00000000 02:00000ABC 00000000    0') +
    line('0600000A:C353 01 00000010:00000000 01:00000ABC 0000000F    0')
  ), ['9000 10.0.0.3 50000', '9000 10.0.0.6 50003'])
  t.strictSame(unacknowledged(
    '   1: 0000000000000000FFFF00000100000A:2328 0000000000000000FFFF00000300000A:C350 01 00000010:00000000 01:00000ABC 00000009 0 0\n' +
    '   2: 000080FE00000000000000000100000A:2328 000080FE00000000FF005450B6FB1A02:C350 01 00000010:00000000 01:00000ABC 00000010 0 0\n'
  ), ['9000 ::ffff:10.0.0.3 50000', '9000 fe80::5054:ff:21a:fbb6 50000'])
})
