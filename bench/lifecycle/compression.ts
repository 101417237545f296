import { createReadStream } from 'node:fs'
import { stat } from 'node:fs/promises'
import { readMembers, writeMembers } from '../../formats/backup/members.ts'

/** Number of gzip members to measure. Each member has about 1 MiB of uncompressed data. */
const sampleMembers = 64

/**
 * Returns the CPU seconds for compressing and decompressing a Changewell backup. Measures only the start of a large
 * file and scales the result to the size of the file.
 */
export async function compressionOf (file: string): Promise<{ compress: number, decompress: number }> {
  const contents: Buffer[] = []
  let sampleBytes = 0
  for await (const { content, end } of readMembers(createReadStream(file))) {
    contents.push(content)
    sampleBytes = end
    if (contents.length === sampleMembers) break
  }
  const members: Buffer[] = []
  const compress = await cpuSecondsOf(async () => {
    for await (const member of writeMembers(streamed(contents))) members.push(member)
  })
  const decompress = await cpuSecondsOf(async () => {
    for await (const { content } of readMembers(streamed(members))) contents.push(content)
  })
  const scale = (await stat(file)).size / sampleBytes
  return { compress: compress * scale, decompress: decompress * scale }
}

async function * streamed (items: Buffer[]): AsyncGenerator<Buffer> {
  yield * items
}

/** Returns the CPU time of this process during the work. */
async function cpuSecondsOf (work: () => Promise<void>): Promise<number> {
  const before = process.cpuUsage()
  await work()
  const { user, system } = process.cpuUsage(before)
  return (user + system) / 1e6
}
