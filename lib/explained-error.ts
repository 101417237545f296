/** Exit code of a command that is complete, but could not read a part of the data. */
export const incompleteExitCode = 3

/** An error whose message explains the cause and the fix. The command line prints only this message. */
export class ExplainedError extends Error {
  /** 1 if the command failed, 2 if its arguments or settings are invalid, or `incompleteExitCode`. */
  readonly exitCode: number

  constructor (message: string, exitCode = 1) {
    super(message)
    this.exitCode = exitCode
  }
}
