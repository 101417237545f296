import t from 'tap'
import { renumber } from '../../../plugins/raft/recovery/renumber.ts'

/** The old cluster has certainly committed revision 10, and the new cluster starts at revision 1000. */
const [last, start] = [10, 1000]

t.test('trims the same changes from the history', async (t) => {
  t.strictSame(renumber({ kind: 'trim', timestamp: 1, firstRevision: 12 }, last, start), { kind: 'trim', timestamp: 1, firstRevision: 1002 })
  t.strictSame(renumber({ kind: 'trim-tenants', timestamp: 1, revisions: [10, 11] }, last, start),
    { kind: 'trim-tenants', timestamp: 1, revisions: [10, 1001] })
})
