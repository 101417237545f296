import { count, shortList } from '../lib/amounts.ts'
import type { Reach } from './responses.ts'

/** Number of keys that one request for their reach accepts. */
export const checkedKeysMax = 100

/** More sentences would hide the rest of the output. */
const sentencesMax = 10

/** Returns the part of the reach of a key that ends with the sharing. Rings keep the key. */
export function withoutRingsOf<Key extends Reach['keys'][number]> ({ rings = [], ringsCount = 0, ...key }: Key) {
  const reaches = key.reaches.filter((name) => !rings.includes(name))
  return { ...key, reaches, reachesCount: key.reachesCount - ringsCount }
}

/**
 * Says which descendants lose which keys when the sharing of a collection ends.
 *
 * @param keys the reach of the first keys of the collection
 * @param hasMore true if the collection has other keys
 */
export function describeLostKeys (
  keys: Array<Pick<Reach['keys'][number], 'key' | 'reaches' | 'reachesCount'>>, hasMore: boolean
): string[] {
  const groups = new Map<string, string[]>()
  for (const { key, reaches, reachesCount } of keys) {
    if (reachesCount === 0) continue
    const subject = `${shortList(reaches, reachesCount)} ${reachesCount === 1 ? 'loses' : 'lose'}`
    groups.set(subject, [...groups.get(subject) ?? [], key])
  }
  const sentences = [...groups].slice(0, sentencesMax).map(([subject, lost]) => (
    `${subject} ${count(lost.length, 'inherited key')}: ${shortList(lost, lost.length)}`))
  if (hasMore || groups.size > sentencesMax) sentences.push('The descendants can lose more keys, which are not listed.')
  return sentences
}
