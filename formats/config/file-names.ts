/** Files with these extensions are parsed. Their keys have no extension. */
const extension = /\.(jsonc?|ya?ml|env|toml|properties)$/i

/** Characters that have a meaning in paths, or that some file systems do not allow. */
const special = /(?<=^|\/)\.|[%\\:*?"<>|]/g

/** Slashes that would create a file or folder with an empty name. */
const extraSlash = /^\/|\/(?=\/|$)/g

/**
 * Returns the file path for a key. The path has no file extension. Slashes create folders. Special characters are
 * percent-encoded.
 */
export function pathOfKey (key: string): string {
  return key.replace(special, encode).replace(extraSlash, encode)
}

/** Returns true if the file is a text value. Its key is the whole path. */
export function isTextFile (path: string): boolean {
  return !extension.test(path)
}

/** Returns the key for the path of a file. The path is relative to the folder, with `/` as the separator. */
export function keyOfPath (path: string): string {
  return path.replace(extension, '').replace(/%([0-9A-F]{2})/g, (_, code: string) => String.fromCharCode(parseInt(code, 16)))
}

function encode (character: string): string {
  return `%${character.charCodeAt(0).toString(16).toUpperCase().padStart(2, '0')}`
}
