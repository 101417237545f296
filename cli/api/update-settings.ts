import { setTimeout as sleep } from 'node:timers/promises'
import { bodyOf } from '../../clients/node/src/http.ts'
import { ExplainedError } from '../../lib/explained-error.ts'
import type { Settings } from '../../presentation/responses.ts'
import { callOf, openStreamCall, RejectedError } from './call.ts'
import { isSettingsTag } from './old-node.ts'

export const settingsPath = '/cluster/settings'

const attemptsMax = 30

/**
 * Reads the cluster settings and writes the result of `change`. Starts again if another caller has changed them in
 * between. If the node sends no entity tag, the last write wins.
 */
export async function updateSettings (urls: string, change: (settings: Settings) => Partial<Settings>): Promise<void> {
  const send = await openStreamCall(urls)
  for (let attempt = 1; attempt <= attemptsMax; attempt++) {
    const { headers: { etag }, body } = await send('GET', `${settingsPath}?consistency=linearizable`)
    const changes = change(JSON.parse(await bodyOf(body)))
    const condition = isSettingsTag(etag) ? { 'if-match': etag } : {}
    const call = callOf((method, path, headers, text) => send(method, path, { ...headers, ...condition }, text))
    try {
      await call('PUT', settingsPath, changes)
      return
    } catch (error) {
      if (!(error instanceof RejectedError && error.code === 'SETTINGS_CHANGED')) throw error
    }
    await sleep(Math.random() * 20 * attempt)
  }
  throw new ExplainedError('other callers changed the cluster settings during each attempt, so nothing was changed. Run the command again.')
}
