import { statSync, type Stats } from 'node:fs'
import { dirname, resolve, sep } from 'node:path'

/**
 * Explains why the data directory or a file in it cannot be used, and how to fix the cause. Returns null for unexpected
 * errors, and for files outside the data directory.
 */
export function explainFileFailure ({ code, syscall, path }: NodeJS.ErrnoException, dataDir: string): string | null {
  const directory = resolve(dataDir)
  const target = resolve(path ?? directory)
  if (!contains(directory, target) && !contains(target, directory)) return null
  const orMove = 'or set CHANGEWELL_DATA_DIR to another directory.'
  const cause = nearestExisting(target)
  switch (code) {
    case 'EACCES':
    case 'EPERM':
      return `${explainPermissions(cause, directory)}, ${orMove}`
    case 'EROFS':
      return `the data directory ${directory} is on a read-only file system. Mount it with write access, ${orMove}`
    case 'ENOENT':
      return syscall === 'mkdir' ? `cannot create the data directory ${directory} in ${cause.path}. Create it, ${orMove}` : null
    case 'EEXIST':
    case 'ENOTDIR':
      return `${cause.path} must be a directory, but is a file. Move the file away, ${orMove}`
    case 'ENOSPC':
    case 'EDQUOT':
      return `no disk space left for ${directory}. Free some space, ${orMove}`
    default:
      return null
  }
}

/** Returns true if the path is the directory or inside it. */
function contains (directory: string, path: string): boolean {
  return path === directory || path.startsWith(directory.endsWith(sep) ? directory : directory + sep)
}

interface Existing {
  path: string
  stats: Stats | null
}

/** Returns the path, or its nearest parent that exists and is visible to this process. */
function nearestExisting (path: string): Existing {
  let stats: Stats | null = null
  try {
    stats = statSync(path)
  } catch {
    // The parent is a file, or does not exist, or is not accessible.
  }
  return stats !== null || path === dirname(path) ? { path, stats } : nearestExisting(dirname(path))
}

/** States which permission is missing, and the command that grants it. */
function explainPermissions ({ path, stats }: Existing, directory: string): string {
  const user = process.geteuid?.()
  // Windows has no user ids.
  if (user === undefined || stats === null) return `no permission to read and write ${path}. Change its permissions`
  if (!contains(directory, path)) {
    return `cannot use the data directory ${directory}, because user ${user} has no permission for ${path}. ` +
      `Create the data directory with the owner ${user}`
  }
  return stats.uid === user
    ? `no permission to read and write ${path}. Run: chmod -R u+rwX ${directory}`
    : `user ${user} has no permission to read and write ${path}, which belongs to user ${stats.uid}. ` +
      `Run: sudo chown -R ${user} ${directory}`
}
