/*
 * Commits, reverts, repeated and simultaneous jobs, emergency writes, undos and aborts, with a real repository and a
 * real node. The model knows no hashes: it remembers what people have done to each key, and predicts each job.
 */
import assert from 'node:assert/strict'
import t, { type Test } from 'tap'
import { start, type CommandResult } from '../app/command.ts'
import { Fleet } from '../rollouts/fleet.ts'
import { startNode } from '../support/node.ts'
import { Random } from '../support/random.ts'
import { seeds } from '../support/seed.ts'
import { waitFor } from '../support/wait-for.ts'
import { Repository } from './repository.ts'

const node = await startNode(t)

const keys = ['dev/env/A', 'dev/env/B', 'dev/env/C', 'prod/env/A', 'prod/env/B']
const isProtected = (key: string): boolean => key.startsWith('prod/')

type Values = Record<string, number | undefined>

const tenantOf = (key: string): string => key.split('/')[0]!

interface Write {
  isAborted: boolean
  /** One job must fail if it leaves out a key of this write. */
  isUnreported: boolean
}

/** The situations that have occurred in any run. */
const seen = new Set<string>()

class Run {
  readonly #t: Test
  readonly #random: Random
  readonly #fleet: Fleet
  readonly #repository: Repository
  readonly #commits: Array<{ values: Values, clone: string }> = []
  /** The newest commit whose job has been accepted. */
  #accepted = 0
  readonly #live: Values = {}
  readonly #repairs = new Map<string, 'taken back' | 'emergency'>()
  /** The commit whose job has last written or submitted a key. */
  readonly #writers = new Map<string, number>()
  /** The last write of a job to each key. */
  readonly #writes = new Map<string, Write>()
  #rollout: { id: number, values: Values } | null = null
  #undoable: { revision: number, before: Values } | null = null
  #lastValue = 0
  readonly log: string[] = []

  constructor (t: Test, seed: number, fleet: Fleet) {
    this.#t = t
    this.#random = new Random(seed)
    this.#fleet = fleet
    this.#repository = new Repository(t)
  }

  async begin (): Promise<void> {
    Object.assign(this.#live, Object.fromEntries(keys.map((key) => [key, ++this.#lastValue])))
    this.#commit({ ...this.#live })
    this.#accept(0, [], keys, false)
    this.#expect(await this.#start(0, ['--force']).ended, 0, [])
    await this.#fleet.add(2, 'prod', { name: 'web' })
    await node.put(`${this.#path('prod')}/protection`, { stages: [{ ring: '50%', seconds: 3600 }] })
  }

  async step (): Promise<void> {
    const random = this.#random
    const hasRollout = Number(this.#rollout !== null)
    const isCurrent = this.#accepted === this.#commits.length - 1
    const isQuiet = this.#rollout === null && this.#reportedFor([]).length === 0
    const mayRace = Number(isQuiet && isCurrent && this.#plainKeys.length > 0)
    await random.weighted<() => Promise<unknown>>([
      [8, () => this.#job(this.#commitChange(random.shuffled(keys).slice(0, random.between(1, 2)), true))],
      [3, () => this.#job(this.#commit(this.#commits.at(-2)?.values ?? this.#commits[0]!.values))],
      [1, async () => this.#commitChange([random.pick(keys)], true)],
      [2, () => this.#job(random.below(this.#commits.length))],
      [2, () => this.#job(this.#commits.length - 1)],
      [6 * mayRace, () => this.#race()],
      [3, () => this.#emergency(random.pick(keys))],
      [this.#undoable === null || hasRollout ? 0 : 8, () => this.#undo()],
      [5 * hasRollout, () => this.#endRollout()],
    ])()
    for (const key of keys) {
      const [tenant, , name] = key.split('/')
      assert.equal((await node.get(`${this.#path(tenant!)}/collections/env/keys/${name}`)).body.data, this.#live[key], key)
    }
    assert.deepEqual(await this.#running(), this.#rollout === null ? [] : [this.#rollout.id])
  }

  get #plainKeys (): string[] {
    return keys.filter((key) => !isProtected(key) && !this.#repairs.has(key))
  }

  #path (tenant: string): string {
    return `/tenants/${encodeURIComponent(`${this.#fleet.tenant}/${tenant}`)}`
  }

  async #running (): Promise<number[]> {
    return (await node.get(`/rollouts?tenant=${this.#fleet.tenant}`)).body.rollouts
      .filter(({ state }: any) => state === 'running').map(({ id }: any) => id)
  }

  #commit (values: Values): number {
    const fileOf = (tenant: string): string => JSON.stringify({
      fixed: 0,
      ...Object.fromEntries(keys.filter((key) => key.startsWith(tenant)).map((key) => [key.at(-1), values[key]])),
    })
    const files = { 'dev/env.json': fileOf('dev'), 'prod/env.json': fileOf('prod') }
    this.log.push(`commit ${this.#commits.length}: ${JSON.stringify(values)}`)
    const clone = this.#repository.commit(files, { isShallow: this.#random.percent(70) })
    return this.#commits.push({ values, clone }) - 1
  }

  #commitChange (changed: string[], mayDelete: boolean): number {
    const news = changed.map((key) => [key, mayDelete && this.#random.percent(15) ? undefined : ++this.#lastValue])
    return this.#commit({ ...this.#commits.at(-1)!.values, ...Object.fromEntries(news) })
  }

  #start (commit: number, flags: string[] = []) {
    const args = ['apply', this.#commits[commit]!.clone, this.#fleet.tenant, '--git', '--delete', '--yes', ...flags]
    return start(this.#t, args, { CHANGEWELL_URL: node.url })
  }

  #expect ({ code, stdout, stderr }: CommandResult, wanted: number, texts: string[]): void {
    assert.equal(code, wanted, stdout + stderr)
    for (const text of texts) assert.ok((stdout + stderr).includes(text), `${text} is not in:\n${stdout}${stderr}`)
  }

  async #job (commit: number, overwritten: string[] = []): Promise<void> {
    this.log.push(`job ${commit} ${overwritten.join()}`)
    const job = this.#start(commit, overwritten.flatMap((key) => ['--overwrite', `${this.#fleet.tenant}/${key}`]))
    if (commit < this.#accepted) {
      seen.add('older job')
      return this.#expect(await job.ended, 1, ['which is newer than'])
    }
    const { values } = this.#commits[commit]!
    const changed = this.#changedIn(commit).concat(overwritten)
    const siblings = this.#takenBackWith(changed).filter((key) => !changed.includes(key))
    const offered = siblings.filter((key) => this.#writes.get(key)!.isAborted)
    const conflicts = changed.filter((key) => this.#repairs.get(key) === 'emergency' && !overwritten.includes(key))
      .concat(siblings.filter((key) => !offered.includes(key)))
    if (conflicts.length > 0) {
      seen.add('conflict')
      this.#expect(await job.ended, 1, conflicts.map((key) => `--overwrite ${this.#fleet.tenant}/${key}`))
      if (this.#random.percent(70)) await this.#job(commit, [...overwritten, ...conflicts])
      return
    }
    const rolling = Object.keys(this.#rollout?.values ?? {})
    const aborts = rolling.some((key) => changed.includes(key))
    const differs = (key: string): boolean => values[key] !== this.#live[key]
    if (!aborts && rolling.length > 0 && [...changed, ...offered].some(differs)) {
      seen.add('waiting job')
      await waitFor(() => job.output.stderr.includes('waits for its end'), 'the wait of the job', 120)
      await this.#endRollout()
    }
    const result = await job.ended
    const joins = !aborts && this.#rollout !== null
    const written = keys.filter(differs)
      .filter((key) => changed.includes(key) || offered.includes(key) || (rolling.includes(key) && (aborts || joins)))
    const reported = this.#reportedFor(changed)
    const hasOthers = commit > this.#accepted + 1 ||
      written.some((key) => rolling.includes(key) && !changed.includes(key))
    const isMixed = !joins && written.some(isProtected) && hasOthers
    this.#accept(commit, [...changed, ...offered], written, isMixed)
    for (const key of reported) this.#writes.get(key)!.isUnreported = false
    if (aborts) seen.add('abort by a job')
    if (joins) seen.add('joined rollout')
    else await this.#write(written, values, result)
    const left = keys.filter((key) => differs(key) && !written.includes(key))
    const isOwn = left.some((key) => this.#writers.get(key) === commit)
    for (const key of left) seen.add(`kept: ${this.#repairs.get(key)}`)
    if (isOwn) seen.add('repeated job of a repaired commit')
    this.#expect(result, Number(isOwn || reported.length > 0), left.map((key) => `: ${this.#fleet.tenant}/${key}`))
  }

  /** Returns the keys that were taken back, and that have the tenant and the write of a repaired key in a list. */
  #takenBackWith (changed: string[]): string[] {
    const belongsTo = (key: string, other: string): boolean => (
      this.#repairs.has(other) && tenantOf(other) === tenantOf(key) &&
      this.#writes.get(other) === this.#writes.get(key))
    return keys.filter((key) => this.#repairs.get(key) === 'taken back')
      .filter((key) => changed.some((other) => belongsTo(key, other)))
  }

  /** Returns the keys for which a job fails, although Git has changed nothing in their part of the write. */
  #reportedFor (changed: string[]): string[] {
    const corrected = this.#takenBackWith(changed)
    const writes = corrected.map((key) => this.#writes.get(key))
    return keys.filter((key) => this.#repairs.get(key) === 'taken back' && !corrected.includes(key))
      .filter((key) => this.#mustReport(key) || writes.includes(this.#writes.get(key)))
  }

  #mustReport (key: string): boolean {
    const { isAborted, isUnreported } = this.#writes.get(key)!
    return isAborted && isUnreported
  }

  #changedIn (commit: number): string[] {
    return keys.filter((key) => this.#commits[commit]!.values[key] !== this.#commits[this.#accepted]!.values[key])
  }

  #accept (commit: number, changed: string[], written: string[], isMixed: boolean): void {
    const isUnwritten = (key: string): boolean => this.#repairs.has(key) || key in (this.#rollout?.values ?? {})
    const isContinued = written.some((key) => isUnwritten(key) && this.#writes.get(key)?.isUnreported)
    const write = { isAborted: false, isUnreported: isMixed || isContinued }
    this.#accepted = commit
    for (const key of changed) {
      this.#repairs.delete(key)
      this.#writers.delete(key)
      this.#writes.delete(key)
    }
    for (const key of written) {
      this.#writers.set(key, commit)
      this.#writes.set(key, write)
    }
    if (changed.length > 0) this.#undoable = null
  }

  async #write (written: string[], values: Values, { stdout, stderr }: CommandResult): Promise<void> {
    const select = (from: Values): Values => Object.fromEntries(written.map((key) => [key, from[key]]))
    this.#rollout = null
    if (written.length === 0) return
    if (written.some(isProtected)) {
      assert.match(stderr, /Rollout \d+ has started/)
      this.#rollout = { id: Number(/Rollout (\d+) has started/.exec(stderr)![1]), values: select(values) }
      return
    }
    assert.match(stdout, /changewell undo \d+/, stderr)
    this.#undoable = { revision: Number(/changewell undo (\d+)/.exec(stdout)![1]), before: select(this.#live) }
    Object.assign(this.#live, select(values))
  }

  /** The jobs of two commits start together. The older one succeeds only if it is the first. */
  async #race (): Promise<void> {
    const commits = [0, 1].map(() => this.#commitChange([this.#random.pick(this.#plainKeys)], false))
    const [older, newer] = await Promise.all(commits.map((commit) => this.#start(commit).ended))
    this.log.push(`race ${commits.join()}: ${older!.code}`)
    seen.add('race')
    if (older!.code !== 0) this.#expect(older!, 1, ['which is newer than'])
    this.#expect(newer!, 0, [])
    for (const commit of commits.slice(older!.code!)) {
      const changed = this.#changedIn(commit)
      this.#accept(commit, changed, changed, false)
      for (const key of changed) this.#live[key] = this.#commits[commit]!.values[key]
    }
  }

  async #emergency (key: string): Promise<void> {
    const [tenant, , name] = key.split('/')
    const data = this.#live[key] = -++this.#lastValue
    this.log.push(`emergency ${key} ${data}`)
    const response = await node.put(`${this.#path(tenant!)}/collections/env/keys/${name}`, { data }, { 'changewell-emergency': 'test' })
    assert.ok(response.status < 300, response.text)
    if (this.#rollout !== null && key in this.#rollout.values) this.#takeRolloutBack()
    this.#repairs.set(key, 'emergency')
    this.#undoable = null
  }

  async #undo (): Promise<void> {
    const { revision, before } = this.#undoable!
    this.log.push(`undo ${JSON.stringify(before)}`)
    seen.add('undo')
    this.#expect(await start(this.#t, ['undo', String(revision), '--yes'], { CHANGEWELL_URL: node.url }).ended, 0, [])
    Object.assign(this.#live, before)
    for (const key of Object.keys(before)) this.#repairs.set(key, 'taken back')
    this.#undoable = null
    if (this.#random.percent(50)) await this.#job(this.#accepted)
  }

  async #endRollout (): Promise<void> {
    const { id, values } = this.#rollout!
    const action = this.#random.pick(['finish', 'abort'])
    this.log.push(`${action} ${id}`)
    seen.add(action)
    const response = await node.post(`/rollouts/${id}/${action}`, {})
    assert.equal(response.status, 200, response.text)
    await waitFor(async () => !(await this.#running()).includes(id), 'the end of the rollout')
    if (action === 'abort') return this.#takeRolloutBack()
    Object.assign(this.#live, values)
    this.#rollout = this.#undoable = null
  }

  #takeRolloutBack (): void {
    for (const key of Object.keys(this.#rollout!.values)) {
      this.#repairs.set(key, 'taken back')
      this.#writes.get(key)!.isAborted = true
    }
    this.#rollout = null
  }
}

for (const seed of seeds(2)) {
  await t.test(`returns nothing that was taken back, and names all that it leaves out, with seed ${seed}`, async (t) => {
    const run = new Run(t, seed, await Fleet.create(t, node, []))
    await run.begin()
    try {
      for (let step = 0; step < 25; step++) await run.step()
      t.pass('agrees with the model')
    } catch (error) {
      t.fail(`${(error as Error).message}\n${run.log.join('\n')}`)
    }
  })
}

t.test('reaches each situation', { skip: process.env.TEST_SEED !== undefined && 'depends on the seed' }, async (t) => {
  t.strictSame([...seen].sort(), [
    'abort', 'abort by a job', 'conflict', 'finish', 'joined rollout', 'kept: emergency', 'kept: taken back', 'older job', 'race',
    'repeated job of a repaired commit', 'undo', 'waiting job',
  ])
})
