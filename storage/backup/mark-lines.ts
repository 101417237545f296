import type { MarkRecord } from '../../model/mark.ts'
import { readMarks } from '../read/marks.ts'
import { markContentKey, markId, markRecordKey } from '../rows/marks.ts'
import type { Batch, View } from '../rows/store.ts'
import { encodeLine, type BackupLine } from './lines.ts'

/** @param since omits the contents that were certainly stored before this revision */
export async function * markLines (view: View, since: number): AsyncGenerator<{ pieces: Buffer[], changes: number }> {
  for (const record of (await readMarks(view)).all) {
    const content = record.revision < since ? null : await view.get('catalog', markContentKey(record))
    yield { pieces: [encodeLine('mark', { ...record, ...content && { content: content.toString() } })], changes: 0 }
  }
}

type Restored = Map<string, { record: MarkRecord, content: Buffer | undefined }>

/** Collects these lines during a restore. */
export class RestoredMarks {
  #earlier: Restored = new Map()
  #marks: Restored = new Map()

  /** Only the marks of the last part count. Their contents can be in earlier parts. */
  startPart (): void {
    this.#earlier = this.#marks
    this.#marks = new Map()
  }

  /** Ignores other lines. */
  add (line: BackupLine): void {
    if (!('mark' in line)) return
    const { content, ...record } = line.mark
    const id = markId(record)
    const bytes = content === undefined ? this.#earlier.get(id)?.content : Buffer.from(content)
    this.#marks.set(id, { record, content: bytes })
  }

  write (batch: Batch): void {
    for (const { record, content } of this.#marks.values()) {
      batch.put('catalog', markRecordKey(record), Buffer.from(JSON.stringify(record)))
      if (content !== undefined) batch.put('catalog', markContentKey(record), content)
    }
  }
}
