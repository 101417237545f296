/* The intended effects of a change, as people write them in an option or a commit. */
import { signals, type Signal } from '../model/requests.ts'

export const signalAdvice = 'Use failed, refused, slow or idle, and separate several with commas.'

/** Parses a text such as `refused, slow`. Returns null unless each word is a signal. */
export function parseSignals (text: string): Signal[] | null {
  const words = text.trim().toLowerCase().split(/[\s,]+/)
  const found = signals.filter((signal) => words.includes(signal))
  return found.length === new Set(words).size ? found : null
}
