import { indentJson } from '../../../model/json/json-text.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { isTextFile, pathOfKey } from '../file-names.ts'
import { nest, type FlatValue } from '../parse/dotted-keys.ts'
import type { Format } from '../parse/format.ts'
import { jsonOf, treeOf, type Members } from '../parse/tree.ts'
import { renderVariable } from './env.ts'
import { renderProperty } from './properties.ts'
import { renderToml } from './toml.ts'

interface Value {
  key: string
  /** JSON text without white space, as a string or a Buffer. */
  data: { toString: () => string }
  /** The ancestor that shares the value. */
  from?: string | undefined
}

type Values = AsyncIterable<Value> | Iterable<Value>

export interface FileStyle {
  /** Makes nested objects from dotted keys. */
  nest?: boolean | undefined
  /** With `nest`: leaves out the fields that are null. */
  omitNull?: boolean | undefined
  /** Receives a warning for each value that some reader gets with another type, or not at all. */
  warn: (warning: string) => void
}

export interface FolderStyle {
  format: 'json' | 'yaml'
  /** Writes strings as text files that are named like their keys. */
  text?: boolean | undefined
  /** With `text`: also for keys such as `app.yaml`. An import would parse such a file instead of storing its text. */
  keepsExtensions?: boolean | undefined
}

/**
 * Renders one file that contains each value as a top-level field or as a variable. Yields the parts of the text.
 *
 * @throws ExplainedError if the format cannot represent a key or a value exactly
 */
export async function * renderFile (flat: Values, format: Format, style: FileStyle): AsyncGenerator<string> {
  const values = style.nest === true ? await nested(flat, style) : flat
  if (format === 'toml') {
    const members = await membersOf(values)
    yield explained(() => renderToml(members))
    return
  }
  const render = await rendererOf(format, style)
  let isEmpty = true
  for await (const { key, data } of values) {
    yield render(key, data.toString(), isEmpty)
    isEmpty = false
  }
  if (format === 'json') yield isEmpty ? '{}\n' : '\n}\n'
  if (format === 'yaml' && isEmpty) yield '{}\n'
}

/** Renders one file for each value. The paths are relative to the folder, with `/` as the separator. */
export async function * renderFolder (
  values: Values, { format, text, keepsExtensions = false }: FolderStyle
): AsyncGenerator<{ path: string, content: string }> {
  const render = format === 'json' ? (json: string) => `${indentJson(json)}\n` : (await import('./yaml.ts')).renderYaml
  const folders = new Set<string>()
  const texts = new Map<string, string>()
  for await (const { key, data } of values) {
    const [path, json] = [pathOfKey(key), data.toString()]
    for (const { index } of path.matchAll(/\//g)) folders.add(path.slice(0, index))
    const isText = text === true && json.startsWith('"') && (keepsExtensions || isTextFile(path))
    const content = isText ? JSON.parse(json) as string : null
    if (content !== null && !/[\0\p{Surrogate}]/u.test(content)) texts.set(path, content)
    else yield { path: `${path}.${format}`, content: render(json) }
  }
  // Texts come last, because a later key can need a folder with the same name.
  for (const [path, content] of texts) {
    yield folders.has(path) ? { path: `${path}.${format}`, content: render(JSON.stringify(content)) } : { path, content }
  }
}

async function rendererOf (
  format: Exclude<Format, 'toml'>, { warn }: FileStyle
): Promise<(key: string, json: string, isFirst: boolean) => string> {
  switch (format) {
    case 'env': return (key, json) => renderVariable(key, json, warn)
    case 'properties': return (key, json) => renderProperty(key, json, warn)
    case 'json': return (key, json, isFirst) => `${isFirst ? '{' : ','}\n  ${indentJson(`${JSON.stringify(key)}:${json}`, '\n  ')}`
    case 'yaml': {
      const { renderYaml } = await import('./yaml.ts')
      return (key, json) => renderYaml(`{${JSON.stringify(key)}:${json}}`)
    }
  }
}

async function nested (values: Values, { omitNull }: FileStyle): Promise<Value[]> {
  const flat: FlatValue[] = []
  for await (const { key, data, from } of values) flat.push({ key, json: data.toString(), from })
  return [...explained(() => nest(flat, omitNull))].map(([key, tree]) => ({ key, data: jsonOf(tree) }))
}

async function membersOf (values: Values): Promise<Members> {
  const members: Members = new Map()
  for await (const { key, data } of values) members.set(key, explained(() => treeOf(data.toString()), `${JSON.stringify(key)}: `))
  return members
}

function explained<Result> (action: () => Result, place = ''): Result {
  try {
    return action()
  } catch (error) {
    throw new ExplainedError(place + (error as Error).message)
  }
}
