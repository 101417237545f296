import { execFileSync, type ChildProcess } from 'node:child_process'
import { resolve } from 'node:path'
import { startChild } from '../children.ts'

/**
 * Compiles a program with many replicas of the Go library. The returned function starts it with the flags of
 * `clients/go/internal/fleet`, and resolves when all replicas are open.
 */
export function buildFleet (folder: string): (flags: Record<string, string | number>) => Promise<ChildProcess> {
  const program = resolve(folder, 'fleet')
  execFileSync('go', ['build', '-C', 'clients/go', '-buildvcs=false', '-o', program, './internal/fleet'])
  return (flags) => new Promise((resolve, reject) => {
    const args = Object.entries(flags).map(([name, value]) => `-${name}=${value}`)
    const child = startChild(program, args, { stdio: ['pipe', 'pipe', 'inherit'] })
    child.stdout!.once('data', () => resolve(child))
    child.once('exit', () => reject(new Error('the replicas did not open')))
  })
}
