import uris from 'ajv/dist/runtime/uri.js'
import { pointerOf } from './exact-json.ts'
import { InvalidSchema, isObject, subschemasOf, type Dialect, type SchemaObject } from './keywords.ts'

/** The root, or a schema with its own `$id`. Pointers and anchors are relative to it (JSON Schema core, 8.2). */
interface Resource {
  uri: string
  schema: SchemaObject
  outer: Resource | undefined
  anchors: Map<string, Set<SchemaObject>>
  dynamicAnchors: Set<string>
}

/** A schema that a reference leads to. Its dynamic references depend on the way to it. */
export interface Target {
  schema: SchemaObject | boolean
  /** For each dynamic anchor, the first resource on the way that defines it (core, 8.2.3.2). */
  scope: ReadonlyMap<string, Resource>
  /** Equal for targets that need the same code. */
  key: string
}

export const strayReference = 'a reference points to no part of this schema that is a schema itself. Move its target into $defs'

/** Finds the targets of `$ref` and `$dynamicRef` in one document. It never loads another one. */
export class References {
  readonly root: Target
  readonly #dialect: Dialect
  readonly #resources: Resource[] = []
  readonly #places = new Map<unknown, { resource: Resource, path: string[] }>()

  constructor (root: unknown, dialect: Dialect) {
    this.#dialect = dialect
    for (const [schema, path, parent] of subschemasOf(root)) {
      const outer = this.#places.get(parent)?.resource
      const { uri, fragment } = resolve(outer?.uri ?? '', schema.$id as string ?? '')
      const resource: Resource = uri === outer?.uri
        ? outer
        : { uri, schema, outer, anchors: new Map(), dynamicAnchors: new Set() }
      if (resource !== outer) this.#resources.push(resource)
      this.#places.set(schema, { resource, path })
      // In draft-07, the fragment of `$id` is an anchor.
      for (const name of [fragment, schema.$anchor, schema.$dynamicAnchor]) {
        if (typeof name !== 'string' || name === '') continue
        resource.anchors.set(name, (resource.anchors.get(name) ?? new Set<SchemaObject>()).add(schema))
      }
      if (typeof schema.$dynamicAnchor === 'string') resource.dynamicAnchors.add(schema.$dynamicAnchor)
    }
    this.root = this.#targetOf(root, new Map())
  }

  /**
   * @param from the target that contains `schema`
   * @throws InvalidSchema
   */
  follow (from: Target, schema: SchemaObject, keyword: '$ref' | '$dynamicRef'): Target {
    const { resource: own, path } = this.#places.get(schema)!
    const scope = this.#scopeIn(own, from)
    const reference = schema[keyword] as string
    const { fragment } = resolve(own.uri, reference)
    let resources = this.#resourcesAt(own, reference)
    // Draft-07 ignores an `$id` beside `$ref`, but many validators use it. Only one of the two ways may find a target.
    const hasOwnId = own.schema === schema && own.outer !== undefined
    if (hasOwnId && this.#dialect === 'draft-07') resources.push(...this.#resourcesAt(own.outer!, reference))
    const isDynamic = keyword === '$dynamicRef' && resources.some(({ dynamicAnchors }) => dynamicAnchors.has(fragment))
    if (isDynamic && scope.has(fragment)) resources = [scope.get(fragment)!]
    const targets = [...new Set(resources)].flatMap((resource) => partsOf(resource, fragment))
    if (targets.length === 0) {
      throw new InvalidSchema(`the reference ${JSON.stringify(reference)} points to no part of this schema. Other documents ` +
        'are never loaded, so copy the definition into $defs')
    }
    if (targets.length > 1) {
      throw new InvalidSchema(`${pointerOf([...path, keyword])} has ${targets.length} possible targets. ` +
        'Give the intended one a unique $id, and refer to it')
    }
    return this.#targetOf(targets[0], scope)
  }

  /** Returns true if a chain of `$ref` neither ends nor reaches the root. */
  isLoop (start: Target): boolean {
    const seen = new Set<unknown>()
    for (let target = start; !seen.has(target.schema);) {
      const schema = target.schema as SchemaObject
      if (!this.#places.has(schema) || schema === this.root.schema || !('$ref' in schema)) return false
      seen.add(schema)
      target = this.follow(target, schema, '$ref')
    }
    return true
  }

  #resourcesAt (base: Resource, reference: string): Resource[] {
    const { uri } = resolve(base.uri, reference)
    return uri === base.uri ? [base] : this.#resources.filter((resource) => resource.uri === uri)
  }

  /** Returns the scope after a check has descended from a target into a resource. */
  #scopeIn (resource: Resource, from: Target): Target['scope'] {
    const isStart = resource === this.#places.get(from.schema)!.resource
    const scope = new Map(isStart ? from.scope : this.#scopeIn(resource.outer!, from))
    for (const name of resource.dynamicAnchors) if (!scope.has(name)) scope.set(name, resource)
    return scope
  }

  #targetOf (part: unknown, scope: Target['scope']): Target {
    const place = this.#places.get(part)
    if (place !== undefined) {
      const anchors = [...scope].map(([name, resource]) => `${name} ${this.#resources.indexOf(resource)}`).sort()
      return { schema: part as SchemaObject, scope, key: JSON.stringify([place.path, anchors]) }
    }
    if (typeof part === 'boolean') return { schema: part, scope, key: String(part) }
    // An extension can hold a plain type. The compiler refuses all other keywords in such a place.
    if (!isObject(part) || !('type' in part)) throw new InvalidSchema(strayReference)
    const { $id: _id, ...schema } = part
    return { schema, scope, key: JSON.stringify(schema) }
  }
}

function resolve (base: string, reference: string): { uri: string, fragment: string } {
  const [address = '', ...rest] = reference.split('#')
  return { uri: address === '' ? base : uris.default.resolve(base, address), fragment: rest.join('#') }
}

/** Returns all parts of a resource that a fragment names. */
function partsOf ({ schema, anchors }: Resource, fragment: string): unknown[] {
  const part = fragment === '' || fragment.startsWith('/') ? partAt(schema, fragment) : undefined
  if (part !== undefined) return [part]
  // Many schemas write "#/" for the root.
  return fragment === '/' ? [schema] : [...anchors.get(fragment) ?? []]
}

/** @throws URIError */
function partAt (root: unknown, pointer: string): unknown {
  let part = root
  for (const token of pointer.split('/').slice(1)) {
    const name = decodeURIComponent(token).replaceAll('~1', '/').replaceAll('~0', '~')
    if (typeof part !== 'object' || part === null || !Object.hasOwn(part, name)) return undefined
    part = (part as SchemaObject)[name]
  }
  return part
}
