import { execFile } from 'node:child_process'
import { promisify } from 'node:util'

/**
 * Runs `go build` without optimizations, which would slow down the build. All tests use the same options, so Go
 * compiles its standard library only once.
 */
export async function buildGo (cwd: string, args: string[], variables: NodeJS.ProcessEnv = {}): Promise<void> {
  const options = ['-gcflags=all=-N -l -dwarf=false', '-ldflags=-s -w', '-buildvcs=false']
  // GOGC makes the compiler collect its garbage less often.
  const env = { ...process.env, CGO_ENABLED: '0', GOGC: '400', ...variables }
  await promisify(execFile)('go', ['build', ...options, ...args], { cwd, env })
}
