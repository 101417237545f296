/** Names of all injected faults. A test checks that each of them occurs. */
export const faultKinds = [
  'lost messages', 'duplicated messages', 'delayed messages', 'blocked messages', 'slow links', 'partitions',
  'one-way partitions', 'crashes', 'crashes during writes', 'power losses', 'lost unsynced writes', 'torn writes',
  'state machine rollbacks', 'disk stalls', 'slow disks', 'full disks', 'lost disks', 'log fetches', 'clock rate errors',
  'leader attack phases', 'attacked leaders', 'direct core calls', 'client timeouts', 'retries', 'unknown outcomes',
  'membership changes', 'returning members', 'leadership transfers', 'compactions', 'snapshots', 'lost snapshots',
  'delayed writes', 'resent writes', 'receipt queries', 'committed receipts', 'rejected receipts',
  'pauses', 'repeated elections', 'outdated expiry commands',
] as const

/** Event counters by name. */
export class Counts {
  readonly all: Record<string, number> = {}

  add (name: string, number = 1): void {
    this.all[name] = (this.all[name] ?? 0) + number
  }

  addAll (others: Record<string, number>): void {
    for (const [name, number] of Object.entries(others)) this.add(name, number)
  }
}
