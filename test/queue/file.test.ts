import { copyFileSync, mkdirSync, readFileSync, rmdirSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test, type Test } from 'tap'
import { encodeBlock, headerBytes } from '../../plugins/queue/blocks.ts'
import { QueueFile } from '../../plugins/queue/file.ts'
import fc, { holds } from '../support/fast-check.ts'
import { tempDir } from '../support/temp-dir.ts'

const text = (value: string): Buffer => Buffer.from(value)

function writesIn (file: QueueFile): Array<[number, string]> {
  return [...file.writes].map(([number, bytes]) => [number, bytes.toString()])
}

/** Reads the writes from a file after it was closed. */
async function reopened (path: string): Promise<Array<[number, string]>> {
  const file = await QueueFile.open(path)
  await file.close()
  return writesIn(file)
}

/**
 * Creates a file with three writes, each in its own block, and removes the first write. Returns the file size after
 * each step.
 */
async function filled (t: Test): Promise<{ path: string, ends: number[] }> {
  const path = join(tempDir(t), 'queue')
  const file = await QueueFile.open(path)
  const ends: number[] = []
  for (const number of [1, 2, 3]) {
    await file.add(number, text(`write ${number}`))
    ends.push(statSync(path).size)
  }
  file.remove(1)
  await file.close()
  ends.push(statSync(path).size)
  return { path, ends }
}

test('returns the remaining writes in order after the file is reopened', async (t) => {
  const { path } = await filled(t)
  t.strictSame(await reopened(path), [[2, 'write 2'], [3, 'write 3']])
})

test('behaves like a list for any sequence of operations', async (t) => {
  let run = 0
  const root = tempDir(t)
  const step = fc.oneof(
    { weight: 4, arbitrary: fc.record({ add: fc.array(fc.nat({ max: 300_000 }), { minLength: 1, maxLength: 4 }) }) },
    { weight: 4, arbitrary: fc.record({ remove: fc.integer({ min: 1, max: 4 }) }) },
    { weight: 1, arbitrary: fc.constant('open' as const) }
  )
  await holds(t, fc.asyncProperty(fc.array(step, { maxLength: 30 }), async (steps) => {
    const path = join(root, String(run++))
    const list: Array<[number, number]> = []
    let file = await QueueFile.open(path)
    let next = 1
    for (const one of steps) {
      if (one === 'open') {
        await file.close()
        file = await QueueFile.open(path)
      } else if ('add' in one) {
        const added = one.add.map((length) => [next++, length] as [number, number])
        list.push(...added)
        await Promise.all(added.map(([number, length]) => file.add(number, Buffer.alloc(length, number))))
      } else {
        for (const [number] of list.splice(0, one.remove)) file.remove(number)
      }
    }
    await file.close()
    const again = await QueueFile.open(path)
    const found = [...again.writes].map(([number, bytes]) => [number, bytes.length])
    await again.close()
    if (JSON.stringify(found) !== JSON.stringify(list)) throw new Error(`found ${JSON.stringify(found)}, expected ${JSON.stringify(list)}`)
    const held = list.reduce((sum, [, length]) => sum + length, 0)
    if (statSync(path).size > 3 * held + 3_000_000) throw new Error('removed writes still take space')
  }), { numRuns: 40 })
})

test('drops an incomplete last block', async (t) => {
  const { path, ends } = await filled(t)
  const whole = readFileSync(path)
  for (let size = ends[1]!; size < ends[2]!; size++) {
    writeFileSync(path, whole.subarray(0, size))
    t.strictSame(await reopened(path), [[1, 'write 1'], [2, 'write 2']], `truncated to ${size}`)
    t.equal(statSync(path).size, ends[1])
  }
  // After a power loss, any part of the last block can be missing.
  for (let at = ends[1]!; at < ends[2]!; at++) {
    const torn = Buffer.from(whole.subarray(0, ends[2]))
    torn[at] = torn[at]! ^ 0xff
    writeFileSync(path, torn)
    t.strictSame(await reopened(path), [[1, 'write 1'], [2, 'write 2']], `byte ${at}`)
  }
  const file = await QueueFile.open(path)
  await file.add(3, text('another'))
  await file.close()
  t.strictSame(await reopened(path), [[1, 'write 1'], [2, 'write 2'], [3, 'another']], 'later writes are appended')
})

test('throws if a damaged block precedes a valid block', async (t) => {
  const { path, ends } = await filled(t)
  const whole = readFileSync(path)
  for (let at = 0; at < ends[0]!; at++) {
    const damaged = Buffer.from(whole)
    damaged[at] = damaged[at]! ^ 0xff
    writeFileSync(path, damaged)
    // The checksum of every block covers these random bytes. If one of these bytes changes, no block is valid.
    if (at >= 8 && at < headerBytes) continue
    await t.rejects(QueueFile.open(path), { code: 'QUEUE_DAMAGED', message: /Restore the file from a backup/ }, `byte ${at}`)
    t.strictSame(readFileSync(path), damaged, 'the file is unchanged')
  }
})

test('does not mistake the data of a write for a block of the file', async (t) => {
  const { path, ends } = await filled(t)
  const file = await QueueFile.open(path)
  await file.add(4, encodeBlock([{ kind: 'added', number: 5, bytes: text('forged') }], Buffer.alloc(headerBytes)))
  await file.close()
  const whole = readFileSync(path)
  writeFileSync(path, whole.subarray(0, -1))
  t.strictSame(await reopened(path), [[2, 'write 2'], [3, 'write 3']])
  t.equal(statSync(path).size, ends[3])
})

test('treats a file with an incomplete header as new', async (t) => {
  const { path } = await filled(t)
  const empty = join(tempDir(t), 'queue')
  copyFileSync(path, empty)
  writeFileSync(empty, readFileSync(path).subarray(0, headerBytes - 1))
  t.strictSame(await reopened(empty), [])
})

test('rejects a write after the file was closed', async (t) => {
  const file = await QueueFile.open(join(tempDir(t), 'queue'))
  await file.close()
  await t.rejects(file.add(1, text('late')), /closed/)
})

test('keeps working if the file cannot be replaced, and retries later', async (t) => {
  const path = join(tempDir(t), 'queue')
  const file = await QueueFile.open(path)
  const big = Buffer.alloc(1024 * 1024)
  // A directory at this path prevents the creation of the new file.
  mkdirSync(`${path}.new`)
  const pass = async (number: number): Promise<void> => {
    await file.add(number, big)
    file.remove(number)
    await file.add(number + 1, text('small'))
    file.remove(number + 1)
  }
  await pass(1)
  await pass(3)
  t.equal(file.failure, null)
  t.ok(statSync(path).size > 2 * big.length)
  rmdirSync(`${path}.new`)
  await pass(5)
  await file.close()
  t.ok(statSync(path).size < big.length)
  t.strictSame(await reopened(path), [])
})
