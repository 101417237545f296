import type { Mutant } from './mutant.ts'

/** Bugs in the outcomes of writes, which clients query with receipts. */
export const receiptMutants: readonly Mutant[] = [
  {
    name: 'a write is applied after its deadline',
    mistake: 14,
    edits: [{
      file: 'storage/apply/command.ts',
      find: 'if (timestamp <= deadline) return null',
      replace: 'if (timestamp <= deadline + 60_000) return null',
    }],
    seed: 72,
  },
  {
    name: 'a restart loses the outcomes of recent writes',
    mistake: 14,
    edits: [{
      file: 'storage/rows/outcomes.ts',
      find: '    this.#append(newest.value.subarray(chunkHeadBytes))\n',
      replace: '',
    }],
    seed: 8,
  },
  {
    name: 'a repeated queued write is applied twice',
    mistake: 14,
    edits: [{
      file: 'storage/apply/command.ts',
      find: 'if (row !== null) return decodeRequest(row).outcome',
      replace: 'if (row?.length === 0) return decodeRequest(row).outcome',
    }],
    seed: 32,
  },
  {
    name: 'a rejected write is applied when it is repeated',
    mistake: 14,
    edits: [{
      file: 'storage/apply/command.ts',
      find: 'if (row !== null) return decodeRequest(row).outcome',
      replace: 'if (row !== null && decodeRequest(row).outcome.ok) return decodeRequest(row).outcome',
    }],
    seed: 72,
  },
  {
    name: 'the database clock goes backwards',
    mistake: 14,
    edits: [{
      file: 'storage/rows/meta.ts',
      find: '  if (step <= 0) return\n',
      replace: '',
    }],
    seed: 115,
  },
  {
    name: 'a write without an outcome is reported as rejected before its deadline',
    mistake: 14,
    edits: [{
      file: 'storage/read/receipts.ts',
      find: 'database.timestamp > deadline',
      replace: 'database.timestamp > deadline - 100',
    }],
    seed: 8,
  },
  {
    name: 'the search for an outcome starts too late in the log',
    mistake: 14,
    edits: [{
      file: 'storage/read/receipts.ts',
      find: 'const start = first === null ? after + 1 : chunkIndexOf(first.key)',
      replace: 'const start = first === null ? after + 1 : chunkIndexOf(first.key) + 1',
    }],
    seed: 8,
  },
  {
    name: 'an expired write stores an outcome',
    mistake: 14,
    edits: [{
      file: 'storage/apply/command.ts',
      find: '  if (expired !== null) return expired\n  const outcome = execute()',
      replace: '  if (expired !== null) {\n    storeRequest(workspace, name, row, { fingerprint: noFingerprint, expiresAt: receipt.keptUntil, ' +
        'outcome: { ok: true, branch: \'then\', written: [], revision: expired.revision } })\n    return expired\n  }\n' +
        '  const outcome = execute()',
    }],
    seed: 72,
  },
  {
    name: 'the database clock stops while there are no writes',
    mistake: 14,
    edits: [{
      file: 'storage/apply/command.ts',
      find: 'advanceClocks(workspace.position, command.timestamp)',
      replace: 'if (command.kind !== \'forget\') advanceClocks(workspace.position, command.timestamp)',
    }],
    seed: 88,
  },
  {
    name: 'writes in one log entry get each other\'s outcomes',
    mistake: 14,
    edits: [{
      file: 'storage/apply/entries.ts',
      find: 'parts.push(outcome)',
      replace: 'parts.unshift(outcome)',
    }],
    seed: 8,
  },
]
