import { existsSync } from 'node:fs'
import { dirname } from 'node:path'
import { BackupError } from '../../formats/backup/members.ts'
import { ExplainedError } from '../../lib/explained-error.ts'

/** The start of a PEM file or a JSON Web Key, also in Base64. */
const keyContent = /-----BEGIN |"kty"|^LS0tLS1CRUdJT|^eyJrdHki/

/**
 * Explains why a command could not read or write a file or directory. Returns other errors unchanged.
 *
 * @param path the file or directory that the user has named
 */
export function explainPathFailure (error: unknown, path: string): unknown {
  if (error instanceof BackupError) return new ExplainedError(`${path}: ${error.message}`)
  const { code = '', message } = error as NodeJS.ErrnoException
  // RocksDB reports a full disk only in the text of the error.
  if (['ENOSPC', 'EDQUOT', 'EFBIG'].includes(code) || /no space left/i.test(message)) {
    return new ExplainedError(`no disk space left for ${path}. Free some space, or choose another disk.`)
  }
  if (code === 'ENAMETOOLONG' || (code === 'ENOENT' && keyContent.test(path))) {
    return new ExplainedError('a path is too long, or contains a key. Pass the name of a file instead of its content.', 2)
  }
  switch (code) {
    case 'ENOENT': return new ExplainedError(`${existsSync(dirname(path)) ? path : dirname(path)} does not exist. Check the path.`)
    case 'EISDIR': return new ExplainedError(`${path} is a directory. Choose a file.`)
    case 'EEXIST': return new ExplainedError(`${path} is a file. Choose a directory.`)
    case 'ELOOP': return new ExplainedError(`${path} is a symbolic link to itself. Choose another path.`)
    case 'EBUSY': return new ExplainedError(`${path} cannot be replaced, because it is in use or a mount point. Choose another path.`)
    case 'ESPIPE': return new ExplainedError(`${path} is a pipe. Choose a file.`)
    case 'EPIPE': return new ExplainedError(`the reader of ${path} has stopped. Check the reader, and run the command again.`)
    case 'ENOTDIR': return new ExplainedError(`a parent of ${path} is not a directory. Check the path.`)
    case 'EACCES':
    case 'EPERM':
    case 'EROFS': return new ExplainedError(`no permission to use ${path} (${code}). Check its permissions, or choose another path.`)
    default: return error
  }
}

/** For `catch`: throws the result of `explainPathFailure`. */
export function throwPathFailure (path: string): (error: unknown) => never {
  return (error) => { throw explainPathFailure(error, path) }
}
