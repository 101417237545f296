/** The reason why an address gives no counters. It contains no part of the URL or the page. */
export class PageProblem extends Error {
  readonly fix: string
  /** True if a healthy program can have this problem for its whole start. */
  readonly isUsualAtStart: boolean

  /** @param cause completes the sentence "The address ..." */
  constructor (cause: string, fix: string, { isUsualAtStart = false } = {}) {
    super(cause)
    this.fix = fix
    this.isUsualAtStart = isUsualAtStart
  }
}

export const pathFix =
  'Use the path of the Prometheus metrics, such as /metrics or /actuator/prometheus.'
