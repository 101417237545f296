import { stat } from 'node:fs/promises'

/** Polls files. `fs.watch` misses it if a symbolic link in a path is replaced, as Kubernetes does for secrets. */
export class FileChanges {
  #loaded = ''
  #polled = ''

  /** Call this before reading the files. If they change during the read, a later poll then detects the change. */
  async markLoaded (paths: string[]): Promise<void> {
    this.#loaded = this.#polled = await versionOf(paths)
  }

  /** Returns true if two consecutive polls find the same new version. Until then, a program may still be writing. */
  async poll (paths: string[]): Promise<boolean> {
    const previous = this.#polled
    this.#polled = await versionOf(paths)
    return this.#polled === previous && previous !== this.#loaded
  }
}

async function versionOf (paths: string[]): Promise<string> {
  const versions = paths.map((path) => stat(path, { bigint: true }).then(
    ({ ino, size, mtimeNs, ctimeNs }) => `${ino} ${size} ${mtimeNs} ${ctimeNs}`,
    (error: NodeJS.ErrnoException) => error.code))
  return (await Promise.all(versions)).join()
}
