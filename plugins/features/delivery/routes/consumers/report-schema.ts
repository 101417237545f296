import { endCauses } from '../../../../../model/consumer.ts'
import { collectionBytesMax } from '../../../../../model/names.ts'
import { Type } from '../../../../../lib/schema-type.ts'
import { job, readiness, requests, spare, workload } from './reported-health.ts'

export const revision = (description: string) => Type.Integer({
  minimum: 0, maximum: Number.MAX_SAFE_INTEGER, description, examples: [3],
})
const label = (minLength: number, example: string, description: string) => (
  Type.String({ minLength, maxLength: 128, pattern: '^[^\\x00-\\x1f\\x7f-\\x9f]*$', description, examples: [example] }))

const trial = (description: string) => Type.Optional(Type.String({
  pattern: '^\\d{1,16}\\.\\d{1,16}(,\\d{1,16}\\.\\d{1,16}){0,19}$', description, examples: ['17.1043'],
}))

const collections = (description: string) => Type.Optional(Type.Array(
  Type.String({ minLength: 1, maxLength: collectionBytesMax, examples: ['config'] }), { maxItems: 32, description }))

export const reported = {
  name: label(1, 'checkout', 'Name of the program.'),
  instance: Type.Optional(label(0, 'web-1', 'Distinguishes the instances of one program, such as a host name.')),
  revision: revision('The instance has applied all changes up to this revision.'),
  collections: collections('The collections that the instance reads. The default is all collections of the tenant.'),
  inherit: Type.Optional(Type.Boolean({ description: 'True if the instance also reads inherited values.' })),
  rejected: Type.Optional(Type.Object({
    revision: revision('The revision that the instance did not apply.'),
    reason: Type.String({ maxLength: 1000, description: 'Explains the rejection to people.', examples: ['Unknown directive'] }),
    trial: trial('The id of the trial in the rejected state.'),
    cutOff: Type.Optional(Type.Boolean({ description: 'True if the instance has left the trial by itself, because it was unready and reached no node, and has then recovered.' })),
  }, { additionalProperties: false, description: 'Set until the instance has applied a later revision.' })),
  keepsSealed: collections('The collections whose sealed values the program gets as ciphertext, or not at all. Such a value counts as untried.'),
  readiness,
  requests,
  job,
  workload,
  spare,
}

export const example = { name: 'checkout', instance: 'web-1', revision: 1 }

export const report = Type.Object({
  ...reported,
  trial: trial('The id of the trial in the state of `revision`. See the header `Changewell-Trials` of the feed.'),
  intervalSeconds: Type.Optional(Type.Integer({
    minimum: 1, maximum: 86_400, description: 'Time until the next report, for a program that does not follow `reportSeconds`.', examples: [60],
  })),
  stopped: Type.Optional(Type.Boolean({ description: 'True removes the instance from the list.' })),
  failed: Type.Optional(Type.Boolean({ description: 'True if the program has ended because of an error. It stays in the list. Requires `rejected`, with the revision that the program used.' })),
  endedBy: Type.Optional(Type.Enum([...endCauses], { description: 'With `stopped` or `failed`: `request` if the instance was asked to stop, and `program` if it has ended by itself after a good start. Such a failure counts as a crash, and not as a rejection.', examples: ['request'] })),
}, { additionalProperties: false, examples: [example] })
