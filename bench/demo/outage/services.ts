import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { runProgram } from '../../children.ts'
import { Service } from './service.ts'

/**
 * Returns a Node.js service and a Java service, which are not started yet.
 *
 * @param folder a folder for the copies on disk and the Java classes
 * @param urls the nodes
 * @param keys the settings that the clients of the services read, as `collection/key`
 */
export async function demoServices (folder: string, urls: string[], keys: string[]): Promise<Service[]> {
  const classes = join(folder, 'classes')
  await mkdir(classes)
  await runProgram(['javac', '-d', classes, '-cp', path('../../../clients/java/src/main/java'), path('JavaService.java')])
  // Without `nodelay`, each response of the Java server takes 40 ms.
  const java = ['-Dsun.net.httpserver.nodelay=true', '-cp', classes, 'JavaService']
  return [
    new Service('Node.js', [process.execPath, '--import=tsx', path('node-service.ts'), join(folder, 'node'), ...urls], keys),
    new Service('Java', ['java', ...java, join(folder, 'java'), ...urls], keys),
  ]
}

function path (file: string): string {
  return fileURLToPath(new URL(file, import.meta.url))
}
