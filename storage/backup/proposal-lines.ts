import type { ProposalContent, ProposalRecord } from '../../model/proposal-record.ts'
import { Slices } from '../../lib/pacing/slices.ts'
import { readProposals } from '../read/proposals.ts'
import { proposalContentKey, proposalCountersKey, proposalRecordKey, type ProposalCounters } from '../rows/proposals.ts'
import type { Batch, View } from '../rows/store.ts'
import { encodeLine, type BackupLine } from './lines.ts'

/** @param since omits the contents that were certainly stored before this revision */
export async function * proposalLines (
  view: View, since: number
): AsyncGenerator<{ pieces: Buffer[], changes: number }> {
  const { byId, counters } = await readProposals(view)
  if (counters.lastId === 0) return
  yield { pieces: [encodeLine('proposalCounters', counters)], changes: 0 }
  const slices = new Slices()
  for (const record of byId.values()) {
    if (slices.isOver) await slices.next()
    const pieces = [encodeLine('proposal', record)]
    const { revision } = record.erasure ?? record.events[0]!
    const content = revision < since ? null : await view.get('catalog', proposalContentKey(record.id))
    if (content !== null) pieces.push(Buffer.from(`{"proposalContent":{"id":${record.id},"content":`), content, Buffer.from('}}\n'))
    yield { pieces, changes: 0 }
  }
}

/** Collects these lines during a restore. */
export class RestoredProposals {
  #counters: ProposalCounters | null = null
  #records: ProposalRecord[] = []
  #contents = new Map<number, Buffer>()

  /** Only the records of the last part count. Their contents can be in earlier parts. */
  startPart (): void {
    const kept = new Set(this.#records.map(({ id }) => id))
    this.#contents = new Map([...this.#contents].filter(([id]) => kept.has(id)))
    this.#records = []
  }

  /** Ignores other lines. */
  add (line: BackupLine): void {
    if ('proposalCounters' in line) this.#counters = line.proposalCounters
    if ('proposal' in line) this.#records.push(line.proposal)
    if ('proposalContent' in line) this.#contents.set(line.proposalContent.id, encode(line.proposalContent.content))
  }

  write (batch: Batch): void {
    if (this.#counters !== null) batch.put('catalog', proposalCountersKey, encode(this.#counters))
    for (const record of this.#records) {
      batch.put('catalog', proposalRecordKey(record.id), encode(record))
      const content = this.#contents.get(record.id)
      if (content !== undefined) batch.put('catalog', proposalContentKey(record.id), content)
    }
  }
}

function encode (value: ProposalCounters | ProposalRecord | ProposalContent): Buffer {
  return Buffer.from(JSON.stringify(value))
}
