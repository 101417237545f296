import { InvalidArgumentError, Option } from 'commander'

const unitSeconds: Record<string, number> = { s: 1, m: 60, h: 3600, d: 86_400 }

/**
 * An option whose value is a duration with a unit, such as `30s`. The action gets the seconds.
 *
 * @param flags the option and its value, such as `--wait <duration>`
 */
export function durationOption (flags: string, description: string, daysMax = 1): Option {
  return new Option(flags, description).argParser((text) => {
    const [, number, unit = ''] = /^(\d{1,9})([smhd])$/.exec(text) ?? []
    const seconds = Number(number) * unitSeconds[unit]!
    if (seconds >= 1 && seconds <= daysMax * unitSeconds.d!) return seconds
    throw new InvalidArgumentError(`Write a duration from 1s to ${daysMax}d with its unit, such as 30s, 5m or 2h.`)
  })
}
