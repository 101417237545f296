import t from 'tap'
import { supportedClusterVersion } from '../../model/cluster-version.ts'
import { decodeCommand, encodeCommand } from '../../model/command.ts'
import { receiptIdBytes } from '../../model/receipt.ts'
import type { Command, Settings, WriteCommand } from '../../model/types.ts'
import { decodeForwarded, encodeForwarded } from '../../plugins/raft/requests/forwarding.ts'

const timestamp = 1
const id = '0123456789abcdef'
const receipt = { id: Buffer.alloc(receiptIdBytes, 1), deadline: 2, keptUntil: 3, isDeduplicated: true }
const write: WriteCommand = {
  kind: 'write', timestamp, compare: [], then: [{ type: 'put', tenant: 't', collection: 'c', key: 'k', data: Buffer.from('1') }],
}
const commands: Command[] = [
  write,
  { ...write, receipt },
  { ...write, skipsSchemas: true, then: [{ ...write.then[0]!, promotedFrom: { tenant: 's', revision: 7 } }] },
  { ...write, expectedCollections: [{ tenant: 't', collection: 'c', shared: true, revisions: [2, 5] }] },
  { ...write, receipt, parts: [{ compare: 0, then: 1 }] },
  { kind: 'writes', timestamp, writes: [write, { ...write, receipt }] },
  { kind: 'reject', timestamp, receipt, code: 'NOT_READY', params: { reason: 'r' } },
  { kind: 'bootstrap', timestamp, clusterId: id },
  { kind: 'cluster-version', timestamp, version: supportedClusterVersion },
  { kind: 'forget', timestamp },
  { kind: 'trim', timestamp, firstRevision: 1 },
  { kind: 'trim-tenants', timestamp, revisions: [1] },
  { kind: 'settings', timestamp, settings: { tenants: [{ tenant: 't', keysMax: 1 }] } },
  { kind: 'settings', timestamp, settings: { historyDays: 1 }, expectedHash: id },
  { kind: 'node', timestamp, id, role: null, peerAddress: 'a:1', apiAddress: 'a:2', name: 'n' },
  { kind: 'node-remove', timestamp, id },
  { kind: 'node-remove', timestamp, id, author: 'ann' },
  { kind: 'access', timestamp, epoch: 1, change: { action: 'token-revoke', name: 'n' }, author: 'ann' },
  { kind: 'access', timestamp, epoch: 1, change: { action: 'token-revoke', name: 'n' }, expectedTokens: [{ name: 'n', id, hash: 'h' }] },
  { kind: 'guard', timestamp, tenant: 't', change: { action: 'freeze', reason: 'r' }, author: 'ann' },
  { kind: 'guard', timestamp, tenant: 't', change: { action: 'protect', stages: [{ ring: '5%', seconds: 1 }], exempt: ['c'] } },
  { ...write, repair: { aborts: [1] }, attribution: { review: { emergency: 'r' } } },
  { ...write, isBlind: true },
  { ...write, mark: { tenant: 't', kind: 'git', ifVersion: 1, content: 'AA==' } },
  { kind: 'proposal-erase', timestamp, id: 17, author: 'ann' },
  { kind: 'tokens-used', timestamp, uses: [{ name: 'n', usedAt: 1 }] },
  { ...write, expiryClock: 5, then: [{ ...write.then[0]!, ttlSeconds: 6 }] },
  { ...write, expiryClock: 5, then: [{ ...write.then[0]!, ttlSeconds: 6, keepPrevious: true }] },
  { ...write, then: [{ ...write.then[0]!, lease: id, keepsExpiry: true }] },
  { kind: 'lease-grant', timestamp, lease: { id, ttlSeconds: 6, holder: 'ann', description: 'd' } },
  { kind: 'lease-revoke', timestamp, id, author: 'ann' },
  { kind: 'lease-grant', timestamp, lease: { id, ttlSeconds: 6, holder: 'token:n', tokenId: id, actor: 'bob' } },
  { kind: 'lease-revoke', timestamp, id, author: 'token:n', attribution: { tokenId: '', root: 'ann' } },
  { ...write, author: 'token:n', attribution: { tokenId: id, root: 'ann', actor: 'bob' } },
  { kind: 'expiry', timestamp, term: 2, clock: 3, keys: [{ deadline: 4, tenant: 5, collection: 6, key: 'k' }], ended: [id], renewed: ['r'] },
]
const unknown = { code: 'UNKNOWN_COMMAND' }

t.test('rejects bytes after the end of each kind of command', async (t) => {
  for (const command of commands) {
    const bytes = encodeCommand(command)
    t.strictSame(decodeCommand(bytes), command)
    t.throws(() => decodeCommand(Buffer.concat([bytes, Buffer.of(0)])), unknown, command.kind)
  }
})

t.test('ignores no bit of a command', async (t) => {
  const ignored: string[] = []
  for (const command of commands) {
    const bytes = encodeCommand(command)
    for (let bit = 0; bit < bytes.length * 8; bit++) {
      const changed = Buffer.from(bytes)
      changed[bit >> 3]! ^= 1 << (bit & 7)
      try {
        if (encodeCommand(decodeCommand(changed)).equals(bytes)) ignored.push(`${command.kind}: bit ${bit}`)
      } catch {
        // The decoder has noticed the bit.
      }
    }
  }
  t.strictSame(ignored, [])
})

t.test('rejects settings and cluster versions of a later release', async (t) => {
  for (const settings of [{ later: 1 }, { tenants: [{ tenant: 't', later: 1 }] }, { webhooks: [{ later: 1 }] }]) {
    const bytes = encodeCommand({ kind: 'settings', timestamp, settings: settings as Partial<Settings> })
    t.throws(() => decodeCommand(bytes), { ...unknown, message: /unknown field "later"/ })
  }
  t.throws(() => decodeCommand(encodeCommand({ kind: 'cluster-version', timestamp, version: supportedClusterVersion + 1 })), unknown)
})

t.test('rejects unknown bytes in a forwarded proposal', async (t) => {
  const bytes = encodeForwarded({ draft: { kind: 'forget' }, waitFor: 'appended', origin: undefined })
  t.equal(decodeForwarded(bytes).waitFor, 'appended')
  t.throws(() => decodeForwarded(Buffer.concat([bytes, Buffer.of(0)])), /unknown fields/)
  t.throws(() => decodeForwarded(Buffer.concat([bytes.subarray(0, -1), Buffer.of(2)])), /unknown fields/)
})
