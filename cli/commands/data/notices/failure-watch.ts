import { countText } from '../../../../lib/amounts.ts'
import type { Review } from '../../../../model/access.ts'
import type { ConsumerList } from '../../../../model/consumer.ts'
import type { FailingProgram, FailingPrograms } from '../../../../model/failing-program.ts'
import { nullIfRefused } from '../../../api/call.ts'
import { tenantPath } from '../../../api/paths.ts'
import { shellWord } from '../../../../lib/shell-word.ts'
import type { Notice } from './notice.ts'
import { hasDescendants, type Watched } from './watched.ts'
import { pastWriteNotice } from './write-notice.ts'

/** A program that a message has named. Without a name, it stands for the programs beyond the limits. */
export type KnownFailure = Pick<FailingProgram, 'tenantId' | 'name' | 'revision'>

/** A program that fails again sooner, after the same write, continues its incident. */
const recoveryMs = 5 * 60_000

/** Any reader can invent programs, and must not flood the chat with them. */
const incidentsPerTenantMax = 10
const incidentsMax = 1000

const more: KnownFailure = { tenantId: '', name: '' }

/** Reports each incident of a failing program once. */
export class FailureWatch {
  readonly #watched: Watched
  readonly #isReported: (write: Review) => Promise<boolean>
  readonly #known: Map<string, KnownFailure & { absentSince?: number }>
  /** The programs of the last poll. Waiting for a second one lets the other instances show their reaction. */
  #seen = new Set<string>()

  /** @param isReported returns true if other messages report the failures after a write */
  constructor (watched: Watched, isReported: (write: Review) => Promise<boolean>, known: KnownFailure[] = []) {
    this.#watched = watched
    this.#isReported = isReported
    // A program may have recovered while the command did not run.
    this.#known = new Map(known.map((each) => [keyOf(each), { ...each, absentSince: performance.now() }]))
  }

  get known (): KnownFailure[] {
    return [...this.#known.values()].map(({ absentSince, ...failure }) => failure)
  }

  /** @param now the result of `performance.now` */
  async * poll (now: number): AsyncGenerator<Notice> {
    const { read, tenantId } = this.#watched
    const path = `${tenantPath(tenantId)}/failing-programs?descendants=${hasDescendants(this.#watched)}`
    // A node of 0.3.0 lacks the route.
    const body = await read(path).catch(nullIfRefused)
    if (body === null) return
    const { programs, programCount, gaps } = JSON.parse(body.toString()) as FailingPrograms
    const seenBefore = this.#seen
    this.#seen = new Set(programs.map(keyOf))
    let untold = programCount - programs.length
    for (const program of programs) {
      if (!this.#isNew(program)) this.#remember(program)
      else if (!this.#hasRoomFor(program)) untold++
      else if (seenBefore.has(keyOf(program))) yield * this.#tell(program)
    }
    if (untold > 0) {
      const isNew = this.#isNew(more)
      this.#remember(more)
      this.#seen.add(keyOf(more))
      if (isNew) yield moreNotice(this.#watched, untold)
    }
    if (gaps.length === 0) this.#forgetRecovered(now)
  }

  async * #tell (program: FailingProgram): AsyncGenerator<Notice> {
    const { tenant, tenantId, revision } = program
    const write = revision === undefined ? null : await pastWriteNotice(this.#watched, { tenant, tenantId }, revision)
    if (write !== null && await this.#isReported(write.fields)) return
    this.#remember(program)
    yield failureNotice(program, await this.#isWorkload(program), write)
  }

  /** A workload counts as one instance, whatever its size. */
  async #isWorkload ({ tenantId, name, instances, example }: FailingProgram): Promise<boolean> {
    if (instances > 1) return false
    const body = await this.#watched.read(`${tenantPath(tenantId)}/consumers`).catch(nullIfRefused)
    if (body === null) return false
    const { consumers } = JSON.parse(body.toString()) as ConsumerList
    return consumers.some((each) => each.workload && each.name === name && example.startsWith(`${each.instance}: `))
  }

  #isNew (failure: KnownFailure): boolean {
    const known = this.#known.get(keyOf(failure))
    return known === undefined || (known.absentSince !== undefined && (failure.revision ?? 0) > (known.revision ?? 0))
  }

  #hasRoomFor (program: FailingProgram): boolean {
    const neighbours = [...this.#known.values()].filter(({ tenantId }) => tenantId === program.tenantId)
    const hasRoom = neighbours.length < incidentsPerTenantMax && this.#known.size < incidentsMax
    return hasRoom || this.#known.has(keyOf(program))
  }

  #remember (failure: KnownFailure): void {
    const { tenantId, name, revision = this.#known.get(keyOf(failure))?.revision } = failure
    this.#known.set(keyOf(failure), { tenantId, name, ...revision !== undefined && { revision } })
  }

  #forgetRecovered (now: number): void {
    for (const [key, known] of this.#known) {
      if (!this.#seen.has(key) && now - (known.absentSince ??= now) >= recoveryMs) this.#known.delete(key)
    }
  }
}

function keyOf ({ tenantId, name }: KnownFailure): string {
  return `${tenantId} ${name}`
}

function failureNotice (program: FailingProgram, isWorkload: boolean, write: Notice | null): Notice {
  const { tenant, tenantId, name, instances, example, revision } = program
  const timestamp = new Date().toISOString()
  const subject = isWorkload ? 'The workload' : `${countText(instances, 'instance')} of`
  const cause = revision === undefined ? 'No write of the last 30 minutes has reached it' : `Likely cause: revision ${revision}`
  return {
    type: 'failing',
    id: `failing-${tenantId}-${revision ?? timestamp}-${name}`,
    timestamp,
    lines: [
      `${subject} ${name} in ${tenant} ${instances === 1 ? 'is' : 'are'} failing`,
      example,
      write === null ? cause : `${cause}, ${write.lines.join(' ')}`,
    ],
    page: write?.page ?? 'changes',
    fields: { ...write?.fields, revision, tenants: [tenant], program: name, instances, reason: example },
    changes: write?.changes ?? [],
    changeCount: write?.changeCount ?? 0,
  }
}

function moreNotice ({ tenant }: Watched, programCount: number): Notice {
  return {
    type: 'failing',
    id: `failing-${crypto.randomUUID()}`,
    timestamp: new Date().toISOString(),
    lines: [`No message names ${countText(programCount, 'more failing program')}. To list all, run: changewell consumers ${shellWord(tenant)}`],
    page: 'changes',
    fields: { tenants: [tenant], programCount },
    changes: [],
    changeCount: 0,
  }
}
