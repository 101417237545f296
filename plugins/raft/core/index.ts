export { Core } from './core.ts'
export type { PersistReceipt, Ready, StepRefusal } from './core.ts'
export type { CoreOptions, CoreSettings } from './options.ts'
export { entryBytes } from './log.ts'
export type { LogStorage } from './log.ts'
export type { ProposeRefusal, ProposeResult } from './leader.ts'
export {
  allMembers, allVoters, ConfigurationError, decodeChange, emptyConfiguration, encodeChange, isJoint, isVoter,
  leaveJoint,
} from './configuration.ts'
export type { ConfigurationChange, MemberChange, Transition } from './configuration.ts'
export * from './types.ts'
export type * from './messages.ts'
