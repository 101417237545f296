import { Readable } from 'node:stream'
import { SerializerSelector } from '@fastify/fast-json-stringify-compiler'
import type { FastifySchemaCompiler, FastifySerializerCompiler } from 'fastify'
import { Ajv, type ErrorObject, type ValidateFunction } from 'ajv'
import { buildCoercion } from './coercion.ts'
import { requireAdditionalProperties, type Schema } from './schema.ts'

type Validator = ((data: unknown) => boolean) & { errors?: ErrorObject[] | null }

const ajv = new Ajv({
  coerceTypes: false,
  removeAdditional: false,
  useDefaults: true,
  allErrors: false,
  // Adds the invalid value to each error. The problems plugin uses the value to explain the error.
  verbose: true,
  allowUnionTypes: true,
  strictTypes: false,
  strictTuples: false,
  addUsedSchema: false,
  validateFormats: false,
  // The schemas need no validation, because `Type` creates only valid schemas.
  validateSchema: false,
  meta: false,
  // V8 optimizes the generated code anyway.
  code: { optimize: false },
  // Only the OpenAPI document uses these keywords, but Ajv has to know them.
  keywords: ['example', 'unit', 'limits'],
})

const validatorOf = oncePerText((schema: Schema) => ajv.compile(schema))

const compileSerializer = SerializerSelector()({}, {})
const serializerOf = oncePerText((schema: unknown) => compileSerializer({ schema, method: '', url: '', httpStatus: '' }))

/**
 * Returns the compiler for route schemas. Fastify's default compiler changes the body: it removes unknown members and
 * converts `"5"` to a number and `null` to an empty string. The compiler of this function adds defaults to a body, but
 * changes nothing else in it. It converts strings to numbers and booleans in the query, the path and headers.
 * Validation stops at the first error, which limits the cost of a large invalid body.
 *
 * A schema is compiled on the first request to its route, which saves 100 ms at startup. Body and query schemas must
 * set `additionalProperties`.
 */
export function buildValidatorCompiler (): FastifySchemaCompiler<Schema> {
  return ({ schema, httpPart, method, url }) => {
    if (httpPart === 'body') {
      requireAdditionalProperties(schema, `the body of ${method} ${url}`)
      return compileLazily(schema)
    }
    if (httpPart === 'querystring') requireAdditionalProperties(schema, `the query of ${method} ${url}`)
    return compileLazily(httpPart === 'headers' ? withLowerCaseNames(schema) : schema, buildCoercion)
  }
}

/**
 * Returns Fastify's default compiler for response schemas. A schema is compiled for the first response that uses it,
 * which saves 250 ms at startup.
 */
export function buildSerializerCompiler (): FastifySerializerCompiler<unknown> {
  return ({ schema, httpStatus }) => {
    // The node sends its problems as bytes. An object comes from the hook of a user's plugin, and has any shape.
    if (/^[45]xx$/i.test(httpStatus ?? '')) return JSON.stringify
    let serialize: ReturnType<typeof serializerOf> | null = null
    return (data) => {
      serialize ??= serializerOf(schema)
      return serialize(data)
    }
  }
}

/** Many routes have equal schemas, such as those of their headers. They share one compiled function. */
function oncePerText<Source, Compiled> (compile: (schema: Source) => Compiled): (schema: Source) => Compiled {
  const compiled = new Map<string, Compiled>()
  return (schema) => {
    const text = JSON.stringify(schema)
    if (!compiled.has(text)) compiled.set(text, compile(schema))
    return compiled.get(text)!
  }
}

function compileLazily (schema: Schema, coercionOf?: typeof buildCoercion): Validator {
  let validate: ValidateFunction | null = null
  let coerce: ReturnType<typeof buildCoercion> | undefined
  const check: Validator = (data) => {
    // A route that reads its body as a stream or as bytes validates the content itself.
    if (data instanceof Readable || Buffer.isBuffer(data)) return true
    validate ??= validatorOf(schema)
    coerce ??= coercionOf?.(schema)
    coerce?.(data as Record<string, unknown>)
    const valid = validate(data)
    check.errors = validate.errors ?? null
    return valid
  }
  return check
}

/** Node.js converts the names of headers to lower case. */
function withLowerCaseNames (schema: Schema): Schema {
  const { properties = {}, required } = schema
  const lower = Object.entries(properties).map(([name, value]) => [name.toLowerCase(), value])
  return {
    ...schema,
    properties: Object.fromEntries(lower),
    ...(required === undefined ? {} : { required: required.map((name) => name.toLowerCase()) }),
  }
}
