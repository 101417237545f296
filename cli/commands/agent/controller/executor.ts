/* Sends the actions of a plan to Kubernetes, and publishes its notices. */
import { stderr } from 'node:process'
import { escapeLine } from '../../../../lib/escape-controls.ts'
import { printWarning } from '../../../terminal/print-warning.ts'
import { KubernetesError, type Api } from './kubernetes/api.ts'
import {
  fieldManager, idOf, isRefusal, labelOf, type Action, type Failure, type Notice, type Plan,
} from './rules/types.ts'

const parallelMax = 8
/** After a success, the watch needs a moment to bring the new object. */
const repeatMs = { afterSuccess: 1000, afterFailure: 5000, afterRefusal: 60_000 }
/** Kubernetes deletes an event after an hour. */
const warningMs = 50 * 60_000
const messageLengthMax = 1000

export class Executor {
  /** See `Facts`. */
  readonly failures = new Map<string, Failure>()
  readonly #api: Api
  readonly #onChange: () => void
  /** The kinds and names of the objects with an open request. */
  readonly #busy = new Set<string>()
  /** By `idOf` an action: the time before which it is not sent again. */
  readonly #sent = new Map<string, number>()
  /** The time of the last event for each present warning. */
  #warned = new Map<string, number>()
  #publishing = Promise.resolve()

  constructor (api: Api, onChange: () => void) {
    this.#api = api
    this.#onChange = onChange
  }

  /** Does not wait, so a slow webhook for one object delays no other. */
  execute ({ actions, warnings }: Plan): void {
    const now = performance.now()
    const byId = new Map(actions.map((action) => [idOf(action), action]))
    for (const id of this.failures.keys()) if (!byId.has(id)) this.failures.delete(id)
    for (const [id, until] of this.#sent) if (until <= now) this.#sent.delete(id)
    for (const [id, action] of byId) {
      if (!this.#sent.has(id) && this.#busy.size < parallelMax) void this.#send(id, action)
    }

    const warned = new Map<string, number>()
    for (const warning of warnings) {
      const key = `${warning.about.metadata.uid} ${warning.message}`
      const last = warned.get(key) ?? this.#warned.get(key) ?? -Infinity
      const isDue = now - last > warningMs
      if (isDue) this.publish(warning)
      warned.set(key, isDue ? now : last)
    }
    this.#warned = warned
  }

  async #send (id: string, { verb, kind, name, body, notice }: Action): Promise<void> {
    const object = `${kind.toLowerCase()}/${name}`
    if (this.#busy.has(object)) return
    this.#busy.add(object)
    try {
      await this.#api.call({ verb, kind, name, body, query: { fieldManager } })
      this.failures.delete(id)
      if (notice !== undefined) this.publish(notice)
    } catch (error) {
      const { message } = error as Error
      const status = error instanceof KubernetesError ? error.status : 0
      // The object has changed or gone, and its watch will lead to another plan.
      if (status === 404 || status === 409) return
      const isNews = this.failures.get(id)?.message !== message
      if (isNews) printWarning(`cannot ${verb} ${object}: ${message}`)
      this.failures.set(id, { status, message })
    } finally {
      this.#sent.set(id, performance.now() + pauseMsAfter(this.failures.get(id)))
      this.#busy.delete(object)
      this.#onChange()
    }
  }

  publish ({ about, type, reason, message }: Notice): void {
    const line = `${labelOf(about)}: ${message}`
    if (type === 'Warning') printWarning(line)
    else stderr.write(`changewell: ${escapeLine(line)}\n`)

    const { kind, metadata: { name, uid } } = about
    // The UID of a Secret protects its hash, and more people can read events.
    const identity = kind === 'Secret' ? {} : { uid }
    const apiVersion = kind === 'Secret' || kind === 'ConfigMap' ? 'v1' : 'apps/v1'
    const time = new Date().toISOString()
    const body = {
      metadata: { generateName: 'changewell-' },
      involvedObject: { apiVersion, kind, namespace: this.#api.namespace, name, ...identity },
      type,
      reason,
      message: escapeLine(message).slice(0, messageLengthMax),
      source: { component: 'changewell-controller' },
      firstTimestamp: time,
      lastTimestamp: time,
      count: 1,
    }
    this.#publishing = this.#publishing
      .then(() => this.#api.call<void>({ verb: 'create', kind: 'Event', body }))
      .catch((error: Error) => printWarning(`cannot create an event: ${error.message}`))
  }
}

function pauseMsAfter (failure: Failure | undefined): number {
  if (failure === undefined) return repeatMs.afterSuccess
  return isRefusal(failure) ? repeatMs.afterRefusal : repeatMs.afterFailure
}
