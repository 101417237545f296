import http, { type IncomingMessage } from 'node:http'
import { StringDecoder } from 'node:string_decoder'
import type { Test } from 'tap'
import type { HistoryChange } from '../support/database/replay.ts'

export type Framing = 'sse' | 'ndjson'

/** The problem document of a rejected stream. */
export interface ProblemBody {
  code: string
  status: number
  [member: string]: unknown
}

export interface Progress {
  lastRevision: number
  atEnd: boolean
  move?: string
  members?: string[]
}

export interface StreamOptions {
  framing: Framing
  since?: number
  lastEventId?: string
  /** Authorization headers. */
  authorization?: string
  prefer?: string
  /** The header Changewell-Move. */
  move?: string | undefined
  /** Called for each change. */
  onChange?: (change: HistoryChange) => void
}

const mediaTypes = { sse: 'text/event-stream', ndjson: 'application/x-ndjson' }

/** Reads one stream like a client: server-sent events (HTML Living Standard, 9.2.6), or lines. */
export class StreamReader {
  readonly changes: HistoryChange[] = []
  /** The problem at the end of the stream, if there is one. */
  problem: ProblemBody | null = null
  /** The progress messages. Each message contains the position of the stream. */
  readonly progress: Progress[] = []
  /** The revision of the last change or progress message. Another stream can resume after this revision. */
  lastEventId = ''
  /** True if the response was complete, and false if the connection broke. */
  readonly ended: Promise<boolean>
  readonly response: IncomingMessage
  readonly #framing: Framing
  readonly #onChange: (change: HistoryChange) => void
  readonly #decoder = new StringDecoder()
  #rest = ''
  #event = { id: '', type: '', data: '' }

  private constructor (response: IncomingMessage, { framing, onChange = () => {} }: StreamOptions) {
    this.response = response
    this.#framing = framing
    this.#onChange = onChange
    response.on('data', (bytes: Buffer) => this.#take(this.#decoder.write(bytes)))
    response.on('error', () => {})
    this.ended = new Promise((resolve) => { response.once('close', () => resolve(response.complete)) })
  }

  /** Opens a stream, and closes it at the end of the test. Rejects if the node responds with a problem. */
  static async open (t: Test, url: string, options: StreamOptions): Promise<StreamReader> {
    const { framing, since, lastEventId, authorization, prefer, move } = options
    const target = new URL(url)
    if (since !== undefined) target.searchParams.set('since', String(since))
    const headers = {
      accept: mediaTypes[framing],
      ...(lastEventId === undefined ? {} : { 'last-event-id': lastEventId }),
      ...(prefer === undefined ? {} : { prefer }),
      ...(move === undefined ? {} : { 'changewell-move': move }),
      ...(authorization === undefined ? {} : { authorization }),
    }
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      http.get(target, { headers, agent: false }, resolve).on('error', reject)
    })
    if (response.statusCode !== 200) throw new Refused(await bodyOf(response))
    const reader = new StreamReader(response, options)
    t.teardown(() => reader.close())
    return reader
  }

  get revisions (): number[] {
    return this.changes.map(({ revision }) => revision)
  }

  close (): void {
    this.response.destroy()
  }

  #take (text: string): void {
    const lines = (this.#rest + text).split('\n')
    this.#rest = lines.pop()!
    for (const line of lines) {
      if (this.#framing === 'sse') this.#takeField(line)
      else this.#takeLine(line)
    }
  }

  #takeLine (line: string): void {
    const value = JSON.parse(line) as HistoryChange & { problem?: ProblemBody, progress?: Progress }
    if (value.problem !== undefined) this.problem = value.problem
    else if (value.progress !== undefined) this.#takeProgress(value.progress, String(value.progress.lastRevision))
    else this.#takeChange(value, String(value.revision))
  }

  #takeField (line: string): void {
    if (line === '') return this.#dispatch()
    const [, field = '', value = ''] = /^([^:]*):? ?(.*)$/.exec(line)!
    if (field === 'id') this.#event.id = value
    else if (field === 'event') this.#event.type = value
    else if (field === 'data') this.#event.data += value
    else throw new Error(`browsers ignore this field: ${line}`)
  }

  #dispatch (): void {
    const { id, type, data } = this.#event
    this.#event = { id, type: '', data: '' }
    this.lastEventId = id
    if (type === 'problem') this.problem = JSON.parse(data) as ProblemBody
    else if (type === 'progress') this.#takeProgress(JSON.parse(data) as Progress, id)
    else if (data !== '') this.#takeChange(JSON.parse(data) as HistoryChange, id)
  }

  #takeProgress (progress: Progress, id: string): void {
    if (String(progress.lastRevision) !== id) throw new Error(`the event ${id} carries the position ${progress.lastRevision}`)
    this.lastEventId = id
    this.progress.push(progress)
  }

  #takeChange (change: HistoryChange, id: string): void {
    if (String(change.revision) !== id) throw new Error(`the event with id ${id} contains change ${change.revision}`)
    this.lastEventId = id
    this.changes.push(change)
    this.#onChange(change)
  }
}

/** The node responded with a problem instead of a stream. */
export class Refused extends Error {
  readonly problem: ProblemBody

  constructor (problem: ProblemBody) {
    super(`${problem.status} ${problem.code}`)
    this.problem = problem
  }
}

async function bodyOf (response: IncomingMessage): Promise<ProblemBody> {
  const parts: Buffer[] = []
  for await (const part of response) parts.push(part as Buffer)
  return JSON.parse(Buffer.concat(parts).toString()) as ProblemBody
}
