import { resolve, sep } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'

export interface UserModule {
  /** The default export. */
  main: unknown
  /** The path of the module, or null if only a custom loader of Node.js knows it. */
  file: string | null
}

export function isModulePath (name: string): boolean {
  return /^\.{0,2}\//.test(name)
}

/**
 * Imports a module that a setting names: a path, a package that is installed beside this program, or else a package in
 * the working directory.
 */
export async function importUserModule (name: string): Promise<UserModule> {
  const url = isModulePath(name) ? pathToFileURL(resolve(name)).href : await findPackage(name)
  const { default: main } = await import(url ?? name).catch((error: NodeJS.ErrnoException & { url?: string }) => {
    // The message of Node.js names a file of this program as the importer.
    const isMissing = ['ERR_MODULE_NOT_FOUND', 'ERR_UNSUPPORTED_DIR_IMPORT'].includes(error?.code ?? '')
    if (!isMissing || (url !== null && error.url !== url)) throw error
    const reason = url === null ? `no such package is installed in ${process.cwd()}` : `there is no file ${fileURLToPath(url)}`
    throw Object.assign(new Error(reason, { cause: error }), { isMissing })
  })
  return {
    // TypeScript compiles a default export to `exports.default` in CommonJS.
    main: typeof main === 'object' ? main?.default ?? main : main,
    file: url?.startsWith('file:') === true ? fileURLToPath(url) : null,
  }
}

async function findPackage (name: string): Promise<string | null> {
  // `import.meta.resolve` accepts another parent only with a flag, and `require.resolve` misses packages for `import`.
  const resolver = await import('import-meta-resolve')
  for (const parent of [import.meta.url, pathToFileURL(process.cwd() + sep).href]) {
    try {
      return resolver.resolve(name, parent)
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ERR_MODULE_NOT_FOUND') throw error
    }
  }
  return null
}
