/**
 * The dependencies between folders with the same parent. A folder includes its subfolders, so an import from
 * `a/b/c/x.ts` to `a/d/y.ts` makes `a/b/` depend on `a/d/`.
 */
export class FolderGraph {
  /** Maps a folder to the siblings that it depends on, and each sibling to the first import that causes this. */
  #dependencies = new Map()

  add (file, imported) {
    const siblings = siblingsOf(file, imported)
    if (siblings === null) return
    const { from, to } = siblings
    if (!this.#dependencies.has(from)) this.#dependencies.set(from, new Map())
    const known = this.#dependencies.get(from)
    if (!known.has(to)) known.set(to, { file, imported })
  }

  /** Returns the error message if an import closes a cycle of folders, or null. */
  describeCycle (file, imported) {
    const siblings = siblingsOf(file, imported)
    if (siblings === null) return null
    const wayBack = this.#shortestPath(siblings.to, siblings.from)
    if (wayBack === null) return null
    const causes = wayBack.slice(1).map((folder, index) => this.#dependencies.get(wayBack[index]).get(folder))
    const imports = causes.map((cause) => `${cause.file} imports ${cause.imported}`)
    return `Folder cycle: ${[siblings.from, ...wayBack].join(' -> ')}, because ${imports.join(' and ')}.`
  }

  /** Returns one error message for each dependency that is part of a cycle. */
  cycles () {
    return [...this.#dependencies.values()]
      .flatMap((known) => [...known.values()])
      .flatMap(({ file, imported }) => this.describeCycle(file, imported) ?? [])
  }

  #shortestPath (start, end) {
    const paths = new Map([[start, [start]]])
    // The loop also visits the folders that it adds, so this is a breadth-first search.
    for (const [folder, path] of paths) {
      if (folder === end) return path
      for (const next of this.#dependencies.get(folder)?.keys() ?? []) {
        if (!paths.has(next)) paths.set(next, [...path, next])
      }
    }
    return null
  }
}

/** Returns the folders at which the paths of two files part, or null if the folder of one file contains the other. */
function siblingsOf (file, imported) {
  const from = file.split('/').slice(0, -1)
  const to = imported.split('/').slice(0, -1)
  const depth = from.findIndex((name, index) => name !== to[index])
  if (depth === -1 || depth === to.length) return null
  const folderOf = (names) => `${names.slice(0, depth + 1).join('/')}/`
  return { from: folderOf(from), to: folderOf(to) }
}
