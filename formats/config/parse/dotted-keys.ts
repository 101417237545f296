import type { Members, Tree } from './tree.ts'

/**
 * Replaces nested objects by dotted keys: `{"db":{"port":1}}` becomes `{"db.port":1}`. Lists, empty objects and
 * sealed values stay values.
 *
 * @throws Error if two fields get the same key
 */
export function flatten (members: Members): Members {
  const flat: Members = new Map()
  function add (key: string, tree: Tree): void {
    if (tree instanceof Map && tree.size > 0 && !tree.has('$sealed')) {
      for (const [name, member] of tree) add(`${key}.${name}`, member)
    } else {
      if (flat.has(key)) throw new Error(`two fields become the key ${JSON.stringify(key)}. Remove one of them.`)
      flat.set(key, tree)
    }
  }
  for (const [key, tree] of members) add(key, tree)
  return flat
}

/**
 * Replaces dotted keys by nested objects.
 *
 * @throws Error if a key has a value and is also the start of another key
 */
export function nest (flat: Members): Members {
  const root: Members = new Map()
  for (const [key, tree] of flat) {
    const names = key.split('.')
    let parent = root
    for (const [index, name] of names.slice(0, -1).entries()) {
      const start = names.slice(0, index + 1).join('.')
      if (flat.has(start)) {
        throw new Error(`the key ${JSON.stringify(key)} cannot be nested, because ${JSON.stringify(start)} is also a key. Export without --nest.`)
      }
      if (!parent.has(name)) parent.set(name, new Map())
      parent = parent.get(name) as Members
    }
    parent.set(names.at(-1)!, tree)
  }
  return root
}
