import { stdout } from 'node:process'
import { buffer } from 'node:stream/consumers'
import { escapeLine } from '../../../../lib/escape-controls.ts'
import type { ProposalEventPage } from '../../../../presentation/responses.ts'
import { callOnce, openStreamCall } from '../../../api/call.ts'
import { parseWithChanges } from '../../../api/parse-with-changes.ts'
import { changeLine, type LineChange } from '../../../writes/change-line.ts'

type Event = ProposalEventPage['events'][number]

/** Other events appear with their type. */
const phrases: Record<string, string> = {
  started: 'has started',
  'stage-started': 'tries the change on a few instances',
  'stage-passed': 'has passed a stage',
  resumed: 'continues',
  aborted: 'takes the change back',
  finished: 'stores the change for all instances',
}

interface Entry {
  /** In milliseconds since 1970. */
  time: number
  speaker: string
  lines: string[]
}

/** Prints what the instances and the rollouts do, in the order in which it has happened. */
export class Narrator {
  readonly #url: string
  #entries: Entry[] = []
  #sequence = 0

  constructor (url: string) {
    this.#url = url
  }

  /** Forgets what the instances have said so far. */
  start (): void {
    this.#entries = []
  }

  hear (instance: string, line: string): void {
    this.#entries.push({ time: Date.now(), speaker: instance, lines: [escapeLine(line)] })
  }

  /** Prints everything since the last call. */
  async tell (): Promise<void> {
    const askedAt = Date.now()
    const { events, last } = await callOnce<ProposalEventPage>(this.#url, 'GET', `/proposals/events?since=${this.#sequence}`)
    this.#sequence = last
    for (const event of events.filter(({ type }) => type !== 'stage-confirmed')) {
      this.#entries.push({ time: Date.parse(event.timestamp), speaker: 'cluster', lines: await this.#describe(event) })
    }
    // A later line waits, because the event that has caused it can still be unknown.
    const due = this.#entries.filter(({ time }) => time <= askedAt).sort((one, other) => one.time - other.time)
    this.#entries = this.#entries.filter(({ time }) => time > askedAt)
    for (const { time, speaker, lines } of due) {
      const head = `${new Date(time).toLocaleTimeString('en-GB')}  ${speaker.padEnd(12)}`
      stdout.write(`${head}${lines.join(`\n${' '.repeat(head.length)}`)}\n`)
    }
  }

  async #describe ({ type, reason, proposal: { id, stages } }: Event): Promise<string[]> {
    const head = `${stages === undefined ? 'proposal' : 'rollout'} ${id} ${phrases[type] ?? `is ${type}`}`
    const lines = reason === undefined ? [head] : [head, `Reason: ${escapeLine(reason)}`]
    if (type === 'aborted') return [...lines, `Details: ${this.#url}/#/rollouts/${id}`]
    if (type !== 'started') return lines
    const send = await openStreamCall(this.#url)
    const { body } = await send('GET', `/proposals/${id}`)
    return [...lines, ...parseWithChanges<{ changes: LineChange[] }>(await buffer(body)).changes.map(changeLine)]
  }
}
