import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { ConfchangePlayer } from './confchange.ts'
import { parseTranscript } from './datadriven.ts'
import type { Command } from './datadriven.ts'
import { InteractionPlayer } from './interaction.ts'
import { playQuorum } from './quorum.ts'
import { folder } from './transcripts.ts'

export interface Difference {
  command: Command
  expected: string
  actual: string
}

export interface FileResult {
  file: string
  commands: number
  differences: Difference[]
}

/** Runs all commands of a transcript, even after a difference. */
export function playFile (file: string): FileResult {
  const commands = parseTranscript(readFileSync(join(folder, file), 'utf8'))
  const play = playerFor(commands)
  const differences: Difference[] = []
  for (const command of commands) {
    const expected = withoutLog(command.expected)
    const actual = play(command)
    if (actual !== expected) differences.push({ command, expected, actual })
  }
  return { file, commands: commands.length, differences }
}

/** Selects the player for a transcript. The three kinds of transcripts have no commands in common. */
function playerFor (commands: readonly Command[]): (command: Command) => string {
  const has = (...names: string[]): boolean => commands.some(({ name }) => names.includes(name))
  if (has('committed', 'vote')) return playQuorum
  const player = has('simple', 'enter-joint', 'leave-joint') ? new ConfchangePlayer() : new InteractionPlayer()
  return (command) => player.play(command)
}

/** Removes log messages of the original implementation. */
function withoutLog (expected: string): string {
  const lines = expected.split('\n').filter((line) => !/^\s*(DEBUG|INFO|WARN|ERROR|FATAL)\b/.test(line))
  return lines.join('\n').trimEnd() || 'ok'
}
