import { env, stderr, stdin } from 'node:process'
import { emitKeypressEvents, type Key } from 'node:readline'
import { ExplainedError } from '../../lib/explained-error.ts'
import { control } from './guard.ts'

/** Not every terminal marks a paste. A line break that more input follows within this time is a part of one. */
const pasteGapMs = 200

/**
 * Asks for a text on the terminal, and does not show it. Reads all lines of a paste, because the shell would run the
 * remaining ones. Lines end with `\n`, and a single line has no line end.
 *
 * @throws ExplainedError after Ctrl-C or Ctrl-D
 */
export async function askSecret (question: string): Promise<string> {
  // Bracketed paste: https://invisible-island.net/xterm/xterm-paste64.html
  const markPastes = (mode: 'h' | 'l'): string => stderr.isTTY && env.TERM !== 'dumb' ? control(`\x1b[?2004${mode}`) : ''
  stdin.setRawMode(true)
  stderr.write(markPastes('h') + question)
  const answer = await readAnswer()
  stdin.setRawMode(false).pause()
  stderr.write(`${markPastes('l')}\n`)
  if (answer === null) throw new ExplainedError('canceled, nothing was changed')
  return answer.replace(/\r\n?/g, '\n').replace(/^(.*)\n+$/, '$1')
}

/** Returns null if the user cancels. */
function readAnswer (): Promise<string | null> {
  let resolve: (answer: string | null) => void
  const answer = new Promise<string | null>((_resolve) => { resolve = _resolve })
  let characters: string[] = []
  let isPasting = false
  let hasPasted = false
  let timer: NodeJS.Timeout | undefined

  function onKey (character: string | undefined, { name, ctrl }: Key): void {
    clearTimeout(timer)
    if (name === 'paste-start' || name === 'paste-end') [isPasting, hasPasted] = [name === 'paste-start', true]
    else if (isPasting) characters.push(character ?? '')
    else if (ctrl && (name === 'c' || name === 'd')) resolve(null)
    else if (ctrl && (name === 'u' || name === 'w')) characters = []
    else if (name === 'backspace') characters.pop()
    else if (name === 'return' || name === 'enter') onLineEnd(character!)
    else if (character !== undefined && !ctrl) characters.push(character)
  }

  function onLineEnd (character: string): void {
    // After a marked paste, Enter only ends the input.
    if (!hasPasted) characters.push(character)
    timer = setTimeout(() => {
      const text = characters.join('')
      // A slow connection can pause in the middle of a PEM file.
      if (hasPasted || text.lastIndexOf('-----BEGIN ') <= text.lastIndexOf('-----END ')) resolve(text)
    }, pasteGapMs)
  }

  const onEnd = (): void => resolve(null)
  emitKeypressEvents(stdin)
  stdin.on('keypress', onKey).on('end', onEnd).resume()
  return answer.finally(() => stdin.off('keypress', onKey).off('end', onEnd))
}
