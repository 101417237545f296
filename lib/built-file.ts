/**
 * Returns the URL of a file in `dist`, or in the project if the program runs from its sources. The bundler moves code
 * between files, so other modules cannot find a file from their own URL. This code always stays one folder deep.
 */
export function builtFile (path: string): URL {
  return new URL(`../${path}`, import.meta.url)
}

export function isBuilt (): boolean {
  return !import.meta.url.endsWith('.ts')
}
