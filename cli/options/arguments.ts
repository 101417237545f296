import { Argument, InvalidArgumentError, Option } from 'commander'
import { targetOf, type Target } from '../api/target.ts'

/** An argument that names a collection, such as `acme/web`. The last part is the collection. */
export function collectionArgument (): Argument {
  return new Argument('<collection>', 'Tenant and collection, such as acme/web/config')
    .argParser((text): Target => {
      const target = targetOf(text)
      if (target === undefined) throw new InvalidArgumentError('Write the tenant and the collection, such as acme/web.')
      return target
    })
}

/** An argument for `findSubtree`. */
export function placeArgument (name = 'place'): Argument {
  return new Argument(`<${name}>`, 'A tenant with its child tenants, such as acme/web, or a collection, such as acme/web/config')
}

/** @param flags the option and its value, such as `--days <number>` */
export function integerOption (flags: string, min: number, max: number, description: string): Option {
  return new Option(flags, description).argParser((text) => {
    const value = /^\d{1,16}$/.test(text) ? Number(text) : NaN
    if (value >= min && value <= max) return value
    throw new InvalidArgumentError(`${flags.split(' ')[0]} requires a number from ${min} to ${max}.`)
  })
}

/** The option `--message`, which explains a change to people. */
export function messageOption (): Option {
  return new Option('-m, --message <text>', 'Explain the change to people who read the history')
}

/** The option `--tag`, which can be repeated. */
export function tagOption (): Option {
  return new Option('--tag <tag>', 'Label for filtering the feed. Can be repeated.')
    .argParser((tag, tags: string[] = []) => [...tags, tag])
}

export function parseLeaseId (text: string): string {
  if (/^[0-9a-f]{16}$/.test(text)) return text
  throw new InvalidArgumentError('The id of a lease has 16 hexadecimal digits. To list the ids, run: changewell leases')
}

export function idArgument (kind: 'proposal' | 'rollout'): Argument {
  return new Argument('<id>', `Id of the ${kind}`).argParser((text) => {
    if (/^[1-9]\d{0,14}$/.test(text)) return Number(text)
    throw new InvalidArgumentError(`The id of a ${kind} is a number. To list the ids, run: changewell ${kind}s --all`)
  })
}
