/*
 * Three teams share a repository. They merge several keys at once, make typos, correct and revert them, and skip jobs.
 * People undo, abort, freeze and write in emergencies. The model does not predict a job: it checks the promises of
 * docs/start/git.md after each one. Each value is new, so it shows the commit that it comes from.
 */
import assert from 'node:assert/strict'
import { isDeepStrictEqual } from 'node:util'
import t from 'tap'
import type { CommandResult } from '../app/command.ts'
import { startNode } from '../support/node.ts'
import { Random } from '../support/random.ts'
import { seeds } from '../support/seed.ts'
import { waitFor } from '../support/wait-for.ts'
import { Company, isBad, tenantOf, tenants, type Values } from './company.ts'

const node = await startNode(t)

const keysOf = (tenant: string): string[] => (tenant === '' ? ['HOST', 'ZONE'] : ['HOST', 'USER', 'PORT']).map((key) => `${tenant}:${key}`)
const keys = tenants.flatMap(keysOf)
const teams = tenants.slice(1)
const pick = (values: Values, names: string[]): Values => Object.fromEntries(names.map((name) => [name, values[name]]))

/** The part of a write that one service reads, after an abort or an undo. */
interface Loss {
  /** As Git had them. */
  values: Values
  isUndone: boolean
  /** The write also had the commit of another team, and no job has failed since. */
  isSilent: boolean
}

/** The situations that have occurred in any run. */
const seen = new Set<string>()

class Run {
  readonly log: string[] = []
  readonly #company: Company
  readonly #random: Random
  /** The keys that each commit has changed, and its values. */
  readonly #commits: Array<{ changed: string[], values: Values }> = []
  #live: Values
  #losses: Loss[] = []
  readonly #emergencies = new Set<unknown>()
  #frozen: string | null = null
  #undoable: { revision: number, before: Values } | null = null
  /** The last revision of the newest applied rollout. */
  #lastRollout = 0
  #count = 0

  constructor (company: Company, random: Random) {
    this.#company = company
    this.#random = random
    this.#live = company.head
    this.#commits.push({ changed: [], values: company.head })
  }

  /** Each run has all kinds of events, in another order. */
  async play (): Promise<void> {
    const random = this.#random
    const merge = () => this.#job(this.#commit(this.#newValues()))
    const mergeTwo = () => { this.#commit(this.#newValues()); return merge() }
    const correct = () => this.#change(random.pick([...this.#losses.flatMap(({ values }) => Object.keys(values)), ':HOST']))
    const switchFreeze = () => this.#frozen === null ? this.#freeze(random.pick(teams)) : this.#unfreeze()
    await this.#typo()
    await this.#undo()
    const events = [
      merge, merge, merge, mergeTwo, mergeTwo, correct, correct, switchFreeze, switchFreeze,
      () => this.#revert(), () => this.#undo(), () => this.#emergency(random.pick(keys)),
    ]
    for (const event of random.shuffled(events)) await event()
  }

  /** A typo and the work of another team share a rollout. A third team merges before the correction. */
  async #typo (): Promise<void> {
    this.#commit({ 'prod/mail:PORT': `v${++this.#count}` })
    await this.#job(this.#commit({ 'prod/shop:HOST': `typo${++this.#count}`, 'prod/shop:USER': `v${++this.#count}` }))
    await this.#change('dev:PORT')
    if (this.#random.percent(70)) await this.#change('prod/shop:HOST')
  }

  /** A person lets the folder win everywhere. */
  async finish (): Promise<void> {
    const company = this.#company
    if (this.#frozen !== null) await this.#unfreeze()
    this.#commit(Object.fromEntries(keys.filter((key) => isBad(company.head[key])).map((key) => [key, 'fixed'])))
    assert.equal((await company.job(`--partial --overwrite ${company.top}`)).code, 0)
    for (const { id } of await company.rollouts()) await company.end(id)
    assert.deepEqual(await company.differences(), [])
  }

  #newValues (team = this.#random.pick(teams)): Values {
    const random = this.#random
    const names = random.shuffled(keysOf(team)).slice(0, random.between(1, 3))
    if (random.percent(20)) names.push(random.pick(keysOf('')))
    const values: Values = Object.fromEntries(names.map((name) => [name, random.percent(10) ? undefined : `v${++this.#count}`]))
    if (team === 'prod/shop' && random.percent(50)) values[names[0]!] = `typo${++this.#count}`
    return values
  }

  #commit (changes: Values): string[] {
    const company = this.#company
    const changed = Object.keys(changes).filter((name) => changes[name] !== company.head[name])
    company.commit(changes)
    this.log.push(`commit ${changed.map((name) => `${name}=${changes[name]}`).join(' ')}`)
    this.#commits.push({ changed, values: company.head })
    return changed
  }

  #change (name: string): Promise<void> {
    return this.#job(this.#commit({ [name]: `v${++this.#count}` }))
  }

  async #revert (): Promise<void> {
    const [earlier, last] = this.#commits.slice(-2)
    const wasApplied = isDeepStrictEqual(this.#undoable?.before, pick(earlier!.values, last!.changed))
    const isAdmitted = wasApplied && last!.changed.every((name) => tenantOf(name) === this.#frozen)
    const changed = this.#commit(pick(earlier!.values, last!.changed))
    await this.#job(changed, '', isAdmitted || undefined)
    if (!isAdmitted) return
    seen.add('revert in a freeze')
    assert.deepEqual(pick(this.#live, changed), pick(earlier!.values, changed), 'the freeze admits the revert')
  }

  /** @param changed the keys of the newest commit */
  async #job (changed: string[], choice = '', isPartial = this.#random.percent(75)): Promise<void> {
    const company = this.#company
    const before = this.#live
    this.log.push(`job ${isPartial ? '--partial' : ''} ${choice}`)
    const { result, isAborted } = await this.#run(`${isPartial ? '--partial' : ''} ${choice}`)
    const output = result.stdout + result.stderr
    this.log.push(output.replace(/^/gm, '    '))
    const live = this.#live = await company.live()
    const written = keys.filter((key) => live[key] !== before[key])
    const revisions = [...result.stdout.matchAll(/changewell undo (\d+)/g)].map(([, revision]) => Number(revision))
    const isOneWrite = revisions.length + (output.match(/has started/g)?.length ?? 0) === 1
    const write = { revision: revisions[0] ?? this.#lastRollout, before: pick(before, written) }
    this.#undoable = written.length > 0 && isOneWrite ? write : null

    for (const key of written) assert.equal(live[key], company.head[key], `${key} gets only the value of the newest commit`)
    this.#checkTogether(changed, before)
    this.#checkInherited(before)
    this.#checkLosses(written, choice)
    if (!isPartial && /nothing was written|is frozen/.test(result.stderr)) assert.deepEqual(written, [])
    if (isPartial && !isAborted) this.#checkIndependent(changed, before, result)
    if (result.code === 0 && !isAborted) this.#checkGreen(output)
    if (isPartial || result.code === 0) {
      const shown = (await company.leftOut()).map((line) => line.split(' ')[0]!)
      // The page has no key that only the cluster has.
      const expected = keys.filter((key) => live[key] !== company.head[key])
        .filter((key) => shown.includes(key) || company.head[key] !== undefined || !this.#emergencies.has(live[key]))
      assert.deepEqual(shown.sort(), expected.sort(), 'the page shows all that is left out')
    }
    // The job of an aborted rollout is often canceled by the next merge.
    const isRed = result.code !== 0 || (isAborted && this.#random.percent(40))
    if (isRed) for (const loss of this.#losses) loss.isSilent = false
    if (/Only this job fails/.test(output)) seen.add('reported loss')

    const options = [...output.matchAll(/folder, add: (.*)/g)].map(([, text]) => text).join(' ')
    if (options === '' || choice !== '') return
    seen.add(/write that was undone/.test(output) ? 'choice after an undo' : 'choice after an emergency')
    if (this.#random.percent(30)) return
    await this.#job([], options)
  }

  /** Runs a job, and ends its rollouts as `--wait` would see it. */
  async #run (flags: string): Promise<{ result: CommandResult, isAborted: boolean }> {
    const job = this.#company.start(flags)
    let result: CommandResult | undefined
    void job.ended.then((ended) => { result = ended })
    const ended = new Set<number>()
    const idsOf = (pattern: RegExp): number[] => [...job.output.stderr.matchAll(pattern)]
      .map(([, id]) => Number(id)).filter((id) => !ended.has(id))
    let isAborted = false
    for (;;) {
      await waitFor(() => result !== undefined || idsOf(/Rollout (\d+) changes the same/g).length > 0, 'the job', 120)
      const [id] = idsOf(/Rollout (\d+) (?:has started|changes the same)/g)
      if (id === undefined) return { result: result!, isAborted }
      ended.add(id)
      const { state, revision, changes, events } = await this.#company.end(id, this.#random.percent(12) ? 'abort' : 'finish')
      this.log.push(`rollout ${id} is ${state}`)
      if (state === 'applied') this.#lastRollout = revision
      if (state === 'applied') continue
      isAborted = true
      const printed = changes.map(({ tenant, key }: any) => `${tenant}/env/${key}`)
      const failedTeam = events.at(-1).failedTenant?.slice(this.#company.top.length + 1)
      this.#lose(keys.filter((name) => printed.includes(this.#company.printed(name))), false, failedTeam)
    }
  }

  #lose (names: string[], isUndone: boolean, failedTeam?: string): void {
    const values = this.#company.head
    const commits = new Set(names.map((name) => this.#commits.findLastIndex(({ changed }) => changed.includes(name))))
    const isNew = (name: string): boolean => !this.#losses.some((loss) => name in loss.values)
    const isSilent = !isUndone && commits.size > 1 && names.every(isNew)
    const isOwnTypo = (part: string[]): boolean => part.every((name) => tenantOf(name) === failedTeam)
    const defaults = names.filter((name) => tenantOf(name) === '')
    // A default connects all services.
    const parts = defaults.length > 0 ? [names] : teams.map((team) => names.filter((name) => tenantOf(name) === team))
    this.#losses = this.#losses.filter((loss) => !names.some((name) => name in loss.values))
    for (const part of parts.filter(({ length }) => length > 0)) {
      this.#losses.push({ values: pick(values, part), isUndone, isSilent: isSilent && !isOwnTypo(part) })
    }
  }

  /** After any job, each service has all changes of the newest commit or none. */
  #checkTogether (changed: string[], before: Values): void {
    const { head } = this.#company
    const needed = changed.filter((name) => before[name] !== head[name])
    for (const team of teams) {
      const arrivals = needed.filter((name) => [team, ''].includes(tenantOf(name))).map((name) => this.#live[name] === head[name])
      assert.ok(new Set(arrivals).size <= 1, `${team} has a part of the commit`)
    }
  }

  /** A job gives a service no value of HOST that no commit gives it. The values of people do not count. */
  #checkInherited (before: Values): void {
    for (const team of teams) {
      const hostIn = (values: Values): unknown => values[`${team}:HOST`] ?? values[':HOST']
      const host = hostIn(this.#live)
      if (host === hostIn(before) || this.#emergencies.has(host)) continue
      assert.ok(this.#commits.some(({ values }) => hostIn(values) === host), `${team} reads ${host}`)
    }
  }

  /** The keys that were taken back together return together, and after an undo only by choice. */
  #checkLosses (written: string[], choice: string): void {
    const { head } = this.#company
    const isOpen = (name: string): boolean => (
      this.#live[name] !== head[name] && !this.#emergencies.has(this.#live[name]))
    for (const { values, isUndone } of this.#losses) {
      const names = Object.keys(values)
      if (!names.some((name) => written.includes(name))) continue
      assert.deepEqual(names.filter(isOpen), [], 'a part of a write has returned')
      const returned = written.filter((name) => name in values && values[name] === head[name])
      if (isUndone && choice === '') assert.deepEqual(returned, [], 'an undone value has returned')
      if (!isUndone && returned.length > 0) seen.add('offered again')
    }
    this.#losses = this.#losses.filter(({ values }) => Object.keys(values).some(isOpen))
  }

  /** With `--partial`, a team without a problem of its own gets its changes. */
  #checkIndependent (changed: string[], before: Values, { code }: CommandResult): void {
    const [team = '', ...others] = new Set(changed.map(tenantOf))
    if (team === '' || others.length > 0 || team === this.#frozen) return
    const earlier = this.#commits.at(-2)!.values
    const related = [...keysOf(team), ...keysOf('')]
    if (related.some((name) => before[name] !== earlier[name])) return
    if (code !== 0) seen.add('written beside a failure')
    assert.deepEqual(pick(this.#live, changed), pick(this.#company.head, changed))
  }

  /** Each key has the value of the newest commit, or belongs to a whole loss or to an emergency. The job names it. */
  #checkGreen (output: string): void {
    const company = this.#company
    for (const name of keys.filter((name) => this.#live[name] !== company.head[name])) {
      assert.ok(output.includes(`: ${company.printed(name)}`), `the job does not name ${name}`)
      if (this.#emergencies.has(this.#live[name])) continue
      const loss = this.#losses.find(({ values }) => name in values)
      assert.ok(loss !== undefined, `${name} was not taken back`)
      assert.deepEqual(pick(company.head, Object.keys(loss.values)), loss.values, 'a correction is left out')
      assert.ok(!loss.isSilent, `${name} is dropped without a red job`)
      seen.add(`left out after ${loss.isUndone ? 'an undo' : 'an abort'}`)
    }
  }

  async #undo (): Promise<void> {
    const team = this.#random.pick(teams)
    await this.#job(this.#commit({ [`${team}:HOST`]: `v${++this.#count}`, [`${team}:USER`]: `v${++this.#count}` }))
    if (this.#undoable === null) return
    const { revision, before } = this.#undoable
    this.#undoable = null
    const { status } = await this.#company.undo(revision)
    this.log.push(`undo ${Object.keys(before).join(' ')}: ${status}`)
    this.#live = await this.#company.live()
    if (status !== 200) return
    this.#lose(Object.keys(before), true)
    await this.#change(`${this.#random.pick(teams)}:PORT`)
    if (this.#random.percent(70)) await this.#change(this.#random.pick(Object.keys(before)))
  }

  async #emergency (name: string): Promise<void> {
    const data = `emergency${++this.#count}`
    this.log.push(`${name}=${data}`)
    await this.#company.emergency(name, data)
    this.#emergencies.add(data)
    this.#live = { ...this.#live, [name]: data }
    this.#undoable = null
    if (this.#random.percent(50)) await this.#change(name)
  }

  /** A merge causes an incident. Its team reverts it, and all teams go on merging. */
  async #freeze (team: string): Promise<void> {
    await this.#change(this.#random.pick(keysOf(team)))
    this.log.push(`freeze ${team}`)
    await this.#company.freeze(this.#frozen = team)
    if (this.#random.percent(70)) await this.#revert()
    await this.#job(this.#commit(this.#newValues(team)))
    await this.#change(this.#random.pick(keys))
  }

  async #unfreeze (): Promise<void> {
    this.log.push('unfreeze')
    await this.#company.unfreeze(this.#frozen!)
    this.#frozen = null
  }
}

t.jobs = 3

await Promise.all([...seeds(3)].map((seed) => t.test(`a green job leaves a state from Git, with seed ${seed}`, async (t) => {
  const company = await Company.create(t, node, Object.fromEntries(keys.map((key) => [key, 'first'])))
  const run = new Run(company, new Random(seed))
  try {
    await run.play()
    await run.finish()
    t.pass('keeps the promises')
  } catch (error) {
    t.fail(`${(error as Error).message}\n${run.log.join('\n')}`)
  }
})))

t.test('reaches each situation', { skip: process.env.TEST_SEED !== undefined && 'depends on the seed' }, async (t) => {
  t.strictSame([...seen].sort(), [
    'choice after an emergency', 'choice after an undo', 'left out after an abort', 'left out after an undo', 'offered again',
    'reported loss', 'revert in a freeze', 'written beside a failure',
  ])
})
