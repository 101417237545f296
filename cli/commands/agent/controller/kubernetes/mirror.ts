/* https://kubernetes.io/docs/reference/using-api/api-concepts/#efficient-detection-of-changes */
import { setTimeout as sleep } from 'node:timers/promises'
import type { KubernetesObject } from '@kubernetes/client-node'
import { LineSplitter } from '../../../../../lib/line-splitter.ts'
import { printWarning } from '../../../../terminal/print-warning.ts'
import { KubernetesError, type Api, type Kind } from './api.ts'

export interface MirrorOptions<Item> {
  kind: Kind
  fieldSelector?: string
  /** Returns the part of an object that is worth its memory, or undefined for none. */
  trim: (object: Item) => Item | undefined
}

interface List<Item> {
  metadata: { resourceVersion: string, continue?: string }
  items: Item[]
}

type WatchEvent<Item> =
  | { type: 'ADDED' | 'MODIFIED' | 'DELETED' | 'BOOKMARK', object: Item }
  | { type: 'ERROR', object: { code: number, message: string } }

/** The server ends a watch after this time. One that lasts much longer has a dead connection. */
const watchSeconds = 30
const watchTimeoutMs = 40_000
const retryMs = 1000
/** Each attempt lists all objects, even if only the right to watch them is missing. */
const retryMsMax = 16_000
const pageItems = 100

/** A local copy of the objects of one kind. Only the server changes it, so it never goes back. */
export class Mirror<Item extends KubernetesObject> {
  /** The reason why the copy can be out of date. Null while the watch works. */
  problem: string | null = 'the controller is starting'
  readonly #api: Api
  readonly #options: MirrorOptions<Item>
  readonly #onChange: () => void
  #items = new Map<string, Item>()
  #version = ''
  #retryMs = retryMs

  constructor (api: Api, options: MirrorOptions<Item>, onChange: () => void) {
    this.#api = api
    this.#options = options
    this.#onChange = onChange
    void this.#run()
  }

  get items (): Item[] {
    return [...this.#items.values()]
  }

  async #run (): Promise<never> {
    for (;;) {
      try {
        await this.#list()
        await this.#follow()
      } catch (error) {
        this.#fail(error as Error)
      }
      await sleep(this.#retryMs)
      this.#retryMs = Math.min(retryMsMax, 2 * this.#retryMs)
    }
  }

  /** Returns when the server no longer has the changes since our version, which is normal. */
  async #follow (): Promise<void> {
    try {
      // The second promise slows down the loop if a proxy ends each watch at once.
      for (;;) await Promise.all([this.#watch(), sleep(retryMs)])
    } catch (error) {
      if (!(error instanceof KubernetesError && error.status === 410)) throw error
    }
  }

  async #list (): Promise<void> {
    const { kind, fieldSelector = '' } = this.#options
    const items = new Map<string, Item>()
    let page: List<Item> | undefined
    do {
      const next = page?.metadata.continue ?? ''
      const query = { fieldSelector, limit: String(pageItems), continue: next }
      page = await this.#api.call<List<Item>>({ verb: 'get', kind, query })
      for (const item of page.items) this.#store(items, item)
    } while (page.metadata.continue)
    this.#items = items
    this.#version = page.metadata.resourceVersion
    this.#onChange()
  }

  async #watch (): Promise<void> {
    const { kind, fieldSelector = '' } = this.#options
    const query = {
      watch: 'true',
      fieldSelector,
      resourceVersion: this.#version,
      allowWatchBookmarks: 'true',
      timeoutSeconds: String(watchSeconds),
    }
    const stream = await this.#api.stream({ verb: 'get', kind, query, timeoutMs: watchTimeoutMs })
    if (this.problem !== null) this.#onChange()
    this.problem = null
    this.#retryMs = retryMs
    const splitter = new LineSplitter(Infinity)
    for await (const chunk of stream) {
      for (const line of splitter.split(chunk)) this.#handle(JSON.parse(line!.toString()))
    }
  }

  #handle (event: WatchEvent<Item>): void {
    if (event.type === 'ERROR') throw new KubernetesError(event.object.code, event.object.message)
    const { name, resourceVersion } = event.object.metadata!
    this.#version = resourceVersion!
    if (event.type === 'BOOKMARK') return
    const wasKept = this.#items.delete(name!)
    if (event.type !== 'DELETED') this.#store(this.#items, event.object)
    if (wasKept || this.#items.has(name!)) this.#onChange()
  }

  #store (items: Map<string, Item>, object: Item): void {
    // The items of a list have no kind.
    const kept = this.#options.trim({ ...object, kind: this.#options.kind })
    if (kept !== undefined) items.set(object.metadata!.name!, kept)
  }

  #fail ({ message }: Error): void {
    const problem = `the controller cannot watch the ${this.#options.kind}s: ${message}`
    if (problem !== this.problem) printWarning(problem)
    this.problem = problem
    this.#onChange()
  }
}
