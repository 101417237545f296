import type { RecipientList, SchemaList } from '../../presentation/responses.ts'
import { matchesPattern } from '../../model/key-pattern.ts'
import { readEnvelope } from '../../model/sealed/format.ts'
import { looksSecret } from '../../model/sealed/looks-secret.ts'
import type { Recipient } from '../../model/sealed/recipient.ts'
import { get, url, type ApiError } from './call.ts'
import type { Place } from './keys.ts'

/** Seals the values of a collection in the browser, and decides which drafts a node may see (docs/decisions/0161). */
export class Sealer {
  readonly recipients: Recipient[]
  readonly #place: Place
  /** The patterns of the schemas with `x-sealed` */
  readonly #patterns: string[]

  static async load (place: Place, signal?: AbortSignal): Promise<Sealer> {
    const tenant = url`tenants/${place.tenant}`
    const [recipients, schemas] = await Promise.all([
      get<RecipientList>(`${tenant}/recipients`, signal).then((list) => list.recipients, noneIfMissing),
      get<SchemaList<{ 'x-sealed'?: boolean }>>(tenant + url`/collections/${place.collection}/schemas`, signal)
        .then((list) => list.schemas, noneIfMissing),
    ])
    return new Sealer(place, recipients, schemas.filter(({ schema }) => schema['x-sealed']).map(({ pattern }) => pattern))
  }

  constructor (place: Place, recipients: Recipient[], patterns: string[]) {
    this.#place = place
    this.recipients = recipients
    this.#patterns = patterns
  }

  /** The reason why nothing can be sealed, or null. */
  get obstacle (): string | null {
    if (!isSecureContext) return 'Browsers encrypt only on secure pages. Open the console with HTTPS, or run: changewell put --seal'
    if (this.recipients.length > 0) return null
    return `${this.#place.tenant} has no recipients to seal for. An administrator can add one with: changewell recipients create`
  }

  isRequired (key: string): boolean {
    return this.#patterns.some((pattern) => matchesPattern(pattern, key))
  }

  /** True if a node may check a value before the user confirms it. With recipients, any value may still be sealed. */
  mayCheck (key: string, json: string): boolean {
    if (readEnvelope(json) !== null) return true
    return this.recipients.length === 0 && !this.isRequired(key) && !looksSecret(key, json)
  }

  /** Returns the JSON text of the sealed value. A value that is already sealed stays as it is. */
  async seal (key: string, json: string): Promise<string> {
    if (readEnvelope(json) !== null) return json
    if (this.obstacle !== null) throw new Error(`The key "${key}" cannot be sealed. ${this.obstacle}`)
    const { seal } = await import('../../model/sealed/cipher.ts')
    return await seal(json, { collection: this.#place.collection, key }, this.recipients)
  }
}

/** The write can create the collection, and nodes of earlier releases have no recipients. */
function noneIfMissing (error: ApiError): never[] {
  if (error.status === 404) return []
  throw error
}
