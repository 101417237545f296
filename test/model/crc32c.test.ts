import { crc32c as native } from '@node-rs/crc32'
import { test } from 'tap'
import { crc32c } from '../../lib/crc32c.ts'
import fc from '../support/fast-check.ts'

test('returns the checksum of RFC 3720 for 32 zero bytes', async (t) => {
  t.equal(crc32c(Buffer.alloc(32)), 0x8a9136aa)
})

test('continues any checksum as the native module does', async (t) => {
  const cases = fc.sample(fc.tuple(fc.uint8Array({ maxLength: 100, size: 'max' }), fc.nat(0xffffffff)), 2000)
  t.strictSame(cases.filter(([bytes, before]) => crc32c(bytes, before) !== native(bytes, before)), [])
})
