import { spawnSync } from 'node:child_process'
import { devNull } from 'node:os'

const packages = {
  helm: 'conda-forge package: kubernetes-helm',
  kubectl: 'conda-forge package: kubernetes-client',
  promtool: 'Debian package: prometheus',
}

export type Tool = keyof typeof packages

/** Returns the reason why tests with these programs are skipped, or false. In CI, these tests fail instead. */
export function without (...tools: Tool[]): string | false {
  const missing = tools.find((tool) => spawnSync('which', [tool]).status !== 0)
  return missing === undefined || process.env.CI === 'true' ? false : `requires ${missing} (${packages[missing]})`
}

/**
 * Runs a program from the PATH and returns its standard output. The program does not read the developer's kubeconfig.
 *
 * @throws Error with the output of the program, if it fails
 */
export function runTool (tool: Tool, args: readonly string[], input = ''): string {
  const { error, status, stdout, stderr } = spawnSync(tool, args, {
    input, encoding: 'utf8', env: { ...process.env, KUBECONFIG: devNull },
  })
  if (error !== undefined) throw new Error(`cannot run ${tool} (${packages[tool]})`, { cause: error })
  if (status !== 0) throw new Error(`${tool} failed: ${stderr}${stdout}`)
  return stdout
}
