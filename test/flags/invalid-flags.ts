export const validFlag = { state: 'ENABLED', variants: { on: true, off: false }, defaultVariant: 'on' }

interface InvalidFlag {
  json: string
  /** A part of the error of `sync`. */
  reason: string
  /** The providers that lose all flags if the file contains this one. */
  breaks: string[]
  passesSchema?: true
}

const flagWith = (members: object): string => JSON.stringify({ ...validFlag, ...members })

export const invalidFlags: InvalidFlag[] = [
  { json: 'true', reason: 'must be an object', breaks: ['Node.js', 'Python', 'Go'] },
  { json: flagWith({ state: 'enabled' }), reason: '"state" must be', breaks: ['Node.js', 'Python'] },
  { json: flagWith({ targetting: {} }), reason: '"targetting" is unknown', breaks: ['Python'] },
  { json: flagWith({ variants: {}, defaultVariant: null }), reason: '"variants" must be', breaks: ['Python'] },
  { json: flagWith({ defaultVariant: 'of' }), reason: 'must be one of ["on","off"]', breaks: ['Node.js', 'Go'] },
  { json: flagWith({ variants: { dark: 1 } }), reason: 'must be one of ["dark"]', breaks: ['Node.js', 'Go'], passesSchema: true },
  { json: flagWith({ metadata: { owners: ['ann'] } }), reason: '"metadata" must be', breaks: ['Python'] },
  { json: '{"state":"ENABLED","variants":{"all":1e999}}', reason: 'a number exceeds', breaks: ['Go'], passesSchema: true },
]
