const lengthMax = 100

/** Remembers which trial the copy had at each revision. A program can confirm or reject an earlier revision. */
export class TrialHistory {
  /** The first revision of each of the last trials, and of the states between them. */
  #starts: Array<{ revision: number, id: string | undefined }> = []

  /** Call this method for each state of the copy. */
  add (revision: number, id: string | undefined): void {
    const last = this.#starts.at(-1)
    if (last?.id === id && (last?.revision ?? 0) <= revision) return
    // After a restore, later revisions belong to another history.
    this.#starts = [...this.#starts.filter((start) => start.revision < revision), { revision, id }].slice(-lengthMax)
  }

  clear (): void {
    this.#starts = []
  }

  idAt (revision: number): string | undefined {
    return this.#starts.filter((start) => start.revision <= revision).at(-1)?.id
  }
}
