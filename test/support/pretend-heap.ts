import v8 from 'node:v8'
import type { Test } from 'tap'

const original = v8.getHeapStatistics

/** Lets the nodes that a test starts in this process derive their limits from a heap of this size. */
export function pretendHeap (t: Test, bytes: number): void {
  v8.getHeapStatistics = () => ({ ...original(), heap_size_limit: bytes })
  t.teardown(() => { v8.getHeapStatistics = original })
}
