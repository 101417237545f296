/** Number of revisions per block. */
const blockSize = 65_536

/** A set of revisions that needs about one bit for each revision. Revisions can have large gaps. */
export class RevisionSet {
  readonly #blocks = new Map<number, Uint8Array>()

  add (revision: number): void {
    const number = Math.floor(revision / blockSize)
    let block = this.#blocks.get(number)
    if (block === undefined) this.#blocks.set(number, block = new Uint8Array(blockSize / 8))
    block[(revision % blockSize) >> 3]! |= 1 << (revision & 7)
  }

  /** Returns the lowest revision from `from` on that is not in the set. */
  firstMissing (from: number): number {
    let revision = from
    while (this.has(revision)) revision++
    return revision
  }

  has (revision: number): boolean {
    const block = this.#blocks.get(Math.floor(revision / blockSize))
    return block !== undefined && (block[(revision % blockSize) >> 3]! & (1 << (revision & 7))) !== 0
  }
}
