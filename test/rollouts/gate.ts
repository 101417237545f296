/** Delays the listeners of replicas, so that a test decides when they confirm. */
export class Gate {
  #passesLeft = Infinity
  #opened = Promise.resolve()

  readonly listener = (): Promise<void> | undefined => this.#passesLeft-- > 0 ? undefined : this.#opened

  /**
   * @param passes the number of calls that still finish at once
   * @returns a function that opens the gate
   */
  close (passes = 0): () => void {
    this.#passesLeft = passes
    let open = (): void => {}
    this.#opened = new Promise((resolve) => { open = resolve })
    return open
  }
}
