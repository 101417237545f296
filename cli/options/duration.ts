import { InvalidArgumentError, Option } from 'commander'

const unitSeconds: Record<string, number> = { s: 1, m: 60, h: 3600, d: 86_400 }

/** Reads a duration such as `30s` or `90d`. Returns NaN for any other text. */
export function secondsOf (text: string): number {
  const [, number = NaN, unit = ''] = /^(\d+)([smhd])$/.exec(text === '0' ? '0s' : text) ?? []
  return Number(number) * unitSeconds[unit]!
}

/** An option with a value such as `30s` or `90d`. The command gets it in seconds. */
export function durationOption (
  flags: string, description: string, [secondsMin, daysMax]: [number, number] = [1, 1]
): Option {
  return new Option(flags, description).argParser((text) => {
    const seconds = secondsOf(text)
    if (seconds >= secondsMin && seconds <= daysMax * unitSeconds.d!) return seconds
    const examples = daysMax > 1 ? '30m, 12h or 90d' : '30s, 5m or 2h'
    throw new InvalidArgumentError(`Write a duration from ${secondsMin}s to ${daysMax}d with its unit, such as ${examples}.`)
  })
}

export function forOption (): Option {
  const description = 'Use the new value for this TTL, such as 30m. Then the permanent value returns, or the key is deleted if it has none.'
  return durationOption('--for <duration>', description, [1, 365]).conflicts(['ttl', 'lease'])
}

export function ttlOption (description: string): Option {
  return durationOption('--ttl <duration>', description, [1, 365])
}
