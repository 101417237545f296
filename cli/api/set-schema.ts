import { json as jsonOf } from 'node:stream/consumers'
import type { WrittenSchema } from '../../presentation/responses.ts'
import type { StreamCall } from './call.ts'
import { collectionPath } from './paths.ts'
import type { Target } from './target.ts'

export function schemaPath (target: Target, pattern: string): string {
  return `${collectionPath(target)}/schemas/${encodeURIComponent(pattern)}`
}

/**
 * Resolves to the response: the revision, or for a dry run the violations.
 *
 * @param schema JSON text
 */
export async function setSchema (
  send: StreamCall, target: Target, pattern: string, schema: string,
  { force = false, dryRun = false, message }: { force?: boolean, dryRun?: boolean, message?: string | undefined }
): Promise<WrittenSchema> {
  const content = `{"schema":${schema}${message === undefined ? '' : `,"message":${JSON.stringify(message)}`}}`
  const path = `${schemaPath(target, pattern)}?force=${force}&dryRun=${dryRun}`
  return await jsonOf((await send('PUT', path, { 'content-type': 'application/json' }, content)).body) as WrittenSchema
}
