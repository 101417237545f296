/** A feature flag in the format of flagd. Its form identifies it, because a collection needs no schema for flags. */
import { membersOf } from '../../../model/json/json-text.ts'
import { excerptOf, textOf } from '../text/text-value.ts'

/** The members that have a control */
export type FlagMember = 'state' | 'defaultVariant'

export interface Flag {
  /** All members as JSON text */
  members: Map<string, string>
  isEnabled: boolean
  /** The values as JSON text, by name */
  variants: Map<string, string>
  /** Null if programs use the default in their code. It can be a misspelled name. */
  defaultVariant: string | null
  hasRules: boolean
  description: string | null
}

/** Returns null if the value is not a flag. */
export function flagOf (json: string): Flag | null {
  if (!json.includes('"variants":{"')) return null
  try {
    const members = membersOf(json)
    const state = members.get('state')
    const defaultVariant: unknown = JSON.parse(members.get('defaultVariant') ?? 'null')
    if (state !== '"ENABLED"' && state !== '"DISABLED"') return null
    if (defaultVariant !== null && typeof defaultVariant !== 'string') return null
    return {
      members,
      isEnabled: state === '"ENABLED"',
      variants: membersOf(members.get('variants') ?? ''),
      defaultVariant: defaultVariant || null,
      hasRules: members.get('targeting')?.startsWith('{"') === true,
      description: textOf(members.get('description') ?? ''),
    }
  } catch {
    // The value or its variants are not an object, or have a name twice.
    return null
  }
}

/** Returns the JSON text that programs get unless a rule applies. Null if they use the default in their code. */
export function resultOf ({ isEnabled, variants, defaultVariant }: Flag): string | null {
  return isEnabled && defaultVariant !== null ? variants.get(defaultVariant) ?? null : null
}

export function resultText (flag: Flag): string {
  const result = resultOf(flag)
  return result === null ? 'the default in the code' : excerptOf(result)
}

/** Returns the variant that flips the result of a boolean flag, or undefined if there is none. */
export function oppositeVariantOf (flag: Flag): string | undefined {
  const result = resultOf(flag)
  if (result !== 'true' && result !== 'false') return undefined
  const opposite = String(result === 'false')
  return [...flag.variants].find(([, json]) => json === opposite)?.[0]
}

/** Returns the flag as JSON text, with one changed member. The others keep their order and their text. */
export function changeFlag ({ members }: Flag, member: FlagMember, value: string | null): string {
  const changed = new Map(members).set(member, JSON.stringify(value))
  return `{${[...changed].map(([name, json]) => `${JSON.stringify(name)}:${json}`).join()}}`
}
