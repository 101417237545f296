import type { Mutant } from './mutant.ts'

/** Bugs in the values that the database writes to the store later. */
export const storageMutants: readonly Mutant[] = [
  {
    name: 'a restart recovers only the newest pending value',
    mistake: 22,
    edits: [{
      file: 'storage/engine/pending-values.ts',
      find: 'metaKeys.pendingSince, changeKey(since))',
      replace: 'metaKeys.pendingSince, changeKey(this.#newest!.revision))',
    }],
    seed: 15,
  },
  {
    name: 'a restart leaves a replaced change in the tenant feed',
    mistake: 22,
    edits: [{
      file: 'storage/engine/pending-values.ts',
      find: 'before[at] == null ? 0 : valueRevision(before[at])',
      replace: '0',
    }],
    seed: 15,
  },
  {
    name: 'a read ignores the pending value',
    mistake: 22,
    edits: [{
      file: 'storage/engine/row-cache.ts',
      find: 'if (newer !== undefined && newer.revision !== 0) return newer.encode()',
      replace: '',
    }],
    seed: 3,
  },
  {
    name: 'a write ignores earlier writes of its batch',
    mistake: 22,
    edits: [{ file: 'storage/apply/workspace.ts', find: ': pending.tentative ?? pending', replace: ': pending' }],
    seed: 2,
  },
  {
    name: 'the key filter covers collections from before a restart',
    mistake: 22,
    edits: [{ file: 'storage/database/database.ts', find: 'else this.cache.clear(this.revision)', replace: 'else this.cache.clear(0)' }],
    seed: 3,
  },
]
