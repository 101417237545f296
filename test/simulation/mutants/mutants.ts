import { expiryMutants } from './expiry.ts'
import type { Mutant } from './mutant.ts'
import { raftMutants } from './raft.ts'
import { receiptMutants } from './receipts.ts'
import { rolloutMutants } from './rollouts.ts'
import { storageMutants } from './storage.ts'
import { trialMutants } from './trials.ts'

export const mutants: readonly Mutant[] = [
  ...raftMutants, ...receiptMutants, ...storageMutants, ...expiryMutants, ...rolloutMutants, ...trialMutants,
]
