import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { project } from '../support/project.ts'

export interface Instruction {
  keyword: string
  /** Arguments, with continued lines joined. */
  text: string
}

/** Parses deploy/docker/Dockerfile. Returns the instructions of each stage. */
export function dockerfile (): Instruction[][] {
  const lines = readFileSync(join(project, 'deploy/docker/Dockerfile'), 'utf8').split('\n').filter((line) => !line.startsWith('#'))
  const stages: Instruction[][] = []
  for (const line of lines.join('\n').replaceAll('\\\n', ' ').split('\n')) {
    const [, keyword, text] = /^([A-Z]+) +(.*)$/.exec(line) ?? []
    if (keyword === undefined) continue
    if (keyword === 'FROM') stages.push([])
    stages.at(-1)!.push({ keyword, text: text!.replaceAll(/ +/g, ' ') })
  }
  return stages
}

/** Returns the arguments of an instruction that occurs once in the stage. */
export function textOf (stage: readonly Instruction[], keyword: string): string {
  const found = stage.filter((instruction) => instruction.keyword === keyword)
  if (found.length !== 1) throw new Error(`expected one ${keyword} instruction, found ${found.length}`)
  return found[0]!.text
}

/** Returns the variables that ENV sets. */
export function imageEnvironment (stage: readonly Instruction[]): Record<string, string> {
  return Object.fromEntries(textOf(stage, 'ENV').split(' ').map((pair) => pair.split('=') as [string, string]))
}
