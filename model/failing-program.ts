/** A program whose instances reject their values, fail, stay unready or crash. See docs/internals/consumers.md. */
export interface FailingProgram {
  /** The name of the tenant. */
  tenant: string
  tenantId: string
  /** A reader has chosen it. */
  name: string
  /** The number of instances with a problem. */
  instances: number
  /** Names one of them and its problem. The text comes from a reader, so escape it. */
  example: string
  /** A revision of the last write that reached the program before the problem. Absent if no recent write did. */
  revision?: number
}

export interface FailingPrograms {
  /** At most `failingProgramsMax`. */
  programs: FailingProgram[]
  programCount: number
  /** Sentences that say why programs can be absent. */
  gaps: string[]
}

export const failingProgramsMax = 100
