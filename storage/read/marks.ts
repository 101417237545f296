import type { MarkName, MarkRecord } from '../../model/mark.ts'
import { markContentKey, markRecordKey, markRecordRows, Marks } from '../rows/marks.ts'
import type { View } from '../rows/store.ts'

export async function readMarks (view: Pick<View, 'scanChunks'>): Promise<Marks> {
  const marks = new Marks()
  for await (const rows of view.scanChunks('catalog', markRecordRows)) {
    for (const { value } of rows) {
      const record = JSON.parse(value.toString()) as MarkRecord
      marks.set(record, record)
    }
  }
  return marks
}

/** A write between the two reads gives an outdated version, which the next write of the caller detects. */
export async function readMark (
  view: Pick<View, 'get'>, name: MarkName
): Promise<{ version: number, content: string | null }> {
  const record = await view.get('catalog', markRecordKey(name))
  if (record === null) return { version: 0, content: null }
  const { version } = JSON.parse(record.toString()) as MarkRecord
  return { version, content: (await view.get('catalog', markContentKey(name)))?.toString() ?? null }
}
