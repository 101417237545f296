export type Format = 'json' | 'yaml' | 'env' | 'toml' | 'properties'

/** The known extensions, for messages. */
export const extensions = '.json, .jsonc, .yaml, .toml, .properties or .env'

/** Returns the format of a file by its name, or null for other files. */
export function formatOf (path: string): Format | null {
  if (/\.jsonc?$/i.test(path)) return 'json'
  if (/\.ya?ml$/i.test(path)) return 'yaml'
  if (/\.toml$/i.test(path)) return 'toml'
  // Many projects use names such as `.env.production`.
  if (/\.env(\.[\w-]+)?$/i.test(path)) return 'env'
  return /\.properties$/i.test(path) ? 'properties' : null
}
