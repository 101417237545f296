import assert from 'node:assert/strict'
import { test } from 'tap'
import { decodeCommand, encodeCommand } from '../../model/command.ts'
import { isWithin } from '../../model/names.ts'
import type { Command, CommandDraft, Operation } from '../../model/types.ts'
import { Database, type CommittedEntry } from '../../storage/database/database.ts'
import { createImage, installImage } from '../../storage/snapshots/image.ts'
import fc, { holds } from '../support/fast-check.ts'
import { MemoryRows, MemoryStore } from '../support/store/memory-store.ts'

/** Each tenant shares its collection with the next one. */
const line = ['a', 'a/b', 'a/b/c']
const places = line.flatMap((tenant): Operation[] => [
  { type: 'tenant-create', tenant },
  { type: 'collection-create', tenant, collection: 'c' },
  { type: 'collection-update', tenant, collection: 'c', data: Buffer.from('{"shared":true}') },
])
const stages = [{ ring: '5%', seconds: 1 }]
const interruption = fc.constantFrom('continue', 'continue', 'restart', 'image')

const steps = fc.array(fc.record({
  action: fc.constantFrom('put', 'put', 'put', 'delete', 'repair', 'protect', 'unprotect', 'freeze', 'unfreeze'),
  depth: fc.nat(2),
  value: fc.nat(2),
  then: interruption,
}), { maxLength: 30, size: 'max' })

class Model {
  values: Array<number | undefined> = [undefined, undefined, undefined]
  readonly protect = new Set<number>()
  readonly freeze = new Set<number>()

  /** Returns the code of the refusal. */
  write (depth: number, value: number | undefined, isRepair: boolean, version: number): string | undefined {
    if (value === undefined && this.values[depth] === undefined) return 'KEY_NOT_FOUND'
    const after = this.values.with(depth, value)
    const effective = (values: typeof after, at: number) => (
      values.slice(0, at + 1).findLast((each) => each !== undefined))
    const hasOtherOwnValue = (at: number) => version >= 5 && this.values[at] !== after[at]
    const changed = [0, 1, 2].filter((at) => (
      hasOtherOwnValue(at) || effective(this.values, at) !== effective(after, at)))
    const reaches = (guards: Set<number>) => !isRepair && [...guards].some((top) => changed.some((at) => at >= top))
    if (reaches(this.freeze)) return 'TENANT_FROZEN'
    if (reaches(this.protect)) return 'STAGES_REQUIRED'
    this.values = after
    return undefined
  }
}

/** A database with the tenants of `line`, and its log. */
async function startMachine (version: number) {
  const rows = new MemoryRows()
  const log: CommittedEntry[] = []
  const machine = {
    database: await Database.open(new MemoryStore(rows)),
    /** Returns the code of the refusal. */
    async apply (draft: CommandDraft): Promise<string | undefined> {
      const command = decodeCommand(encodeCommand({ ...draft, timestamp: 1000 + log.length } as Command))
      log.push({ index: log.length + 1, term: 1, command })
      const outcome = (await machine.database.apply(log.slice(-1)))[0]!
      return outcome.ok ? undefined : outcome.code
    },
    write: (then: Operation[], isRepair = false) => (
      machine.apply({ kind: 'write', compare: [], then, ...isRepair && { repair: { aborts: [] } } })),
    guard (action: 'protect' | 'unprotect' | 'freeze' | 'unfreeze', tenant: string) {
      const change = action === 'protect' ? { action, stages, exempt: [] } : action === 'freeze' ? { action, reason: 'r' } : { action }
      return machine.apply({ kind: 'guard', tenant, change })
    },
    async interrupt (how: string): Promise<void> {
      const { database } = machine
      if (how === 'image') await installImage(database, (await createImage(await database.store.view())).chunks)
      if (how === 'restart') machine.database = await database.close().then(() => Database.open(new MemoryStore(rows)))
    },
    /** The follower gets the whole log in one batch. */
    async assertFollowerAgrees (): Promise<void> {
      const follower = await Database.open(new MemoryStore())
      await follower.apply(log)
      const stateOf = ({ revision, checksum, settings }: Database) => ({ revision, checksum, settings })
      assert.deepEqual(stateOf(follower), stateOf(machine.database))
    },
  }
  assert.equal(await machine.apply({ kind: 'bootstrap', clusterId: 'a' }), undefined)
  assert.equal(await machine.apply({ kind: 'cluster-version', version }), undefined)
  assert.equal(await machine.write(places), undefined)
  return machine
}

for (const version of [4, 5]) {
  test(`matches a model of guarded values in version ${version}, also with a cold cache`, async (t) => {
    await holds(t, fc.asyncProperty(steps, async (list) => {
      const machine = await startMachine(version)
      const model = new Model()
      for (const { action, depth, value, then } of list) {
        const tenant = line[depth]!
        if (action === 'put' || action === 'delete' || action === 'repair') {
          const place = { tenant, collection: 'c', key: 'k' }
          const operation: Operation = action === 'delete' ? { type: action, ...place } : { type: 'put', ...place, data: Buffer.from(`${value}`) }
          const code = await machine.write([operation], action === 'repair')
          assert.equal(code, model.write(depth, action === 'delete' ? undefined : value, action === 'repair', version))
        } else {
          assert.equal(await machine.guard(action, tenant), undefined)
          model[action.endsWith('freeze') ? 'freeze' : 'protect'][action.startsWith('un') ? 'delete' : 'add'](depth)
        }
        await machine.interrupt(then)
      }
      await machine.assertFollowerAgrees()
    }), { numRuns: 60 })
  })
}

const names = ['a', 'x', 'a/b', 'a/x', 'x/b', 'x/x']

const namingSteps = fc.array(fc.record({
  action: fc.constantFrom('create', 'create', 'rename', 'rename', 'failed rename', 'delete', 'protect', 'unprotect', 'freeze', 'unfreeze'),
  tenant: fc.constantFrom(...names),
  then: interruption,
}), { maxLength: 40, size: 'max' })

/** Replaces the last segment: `x` becomes `a` or `b`, and these become `x`. */
function otherName (name: string): string {
  return name === 'x' ? 'a' : name.slice(0, -1) + (name.endsWith('x') ? 'b' : 'x')
}

const kinds = ['protect', 'freeze'] as const

test('keeps protections and freezes under the last names of their tenants', async (t) => {
  await holds(t, fc.asyncProperty(namingSteps, async (list) => {
    const machine = await startMachine(5)
    const model = { protect: new Set<string>(), freeze: new Set<string>() }
    /** By the kind and the name of an entry: the ids of its last tenant and of the ancestors of that tenant. */
    const paths = new Map<string, number[]>()
    for (const { action, tenant, then } of list) {
      const id = machine.database.catalog.tenantByName(tenant)?.id ?? 0
      const rename: Operation = { type: 'tenant-rename', tenant, name: otherName(tenant) }
      if (action === 'create') await machine.write([{ type: 'tenant-create', tenant }], true)
      else if (action === 'delete') await machine.write([{ type: 'tenant-delete', tenant, recursive: true }], true)
      else if (action === 'failed rename') await machine.write([rename, { type: 'tenant-delete', tenant: 'none' }], true)
      else if (action !== 'rename') {
        const guarded = model[action.endsWith('freeze') ? 'freeze' : 'protect']
        if (await machine.guard(action, tenant) === undefined) guarded[action.startsWith('un') ? 'delete' : 'add'](tenant)
      } else if (await machine.write([rename], true) === undefined) {
        for (const kind of kinds) {
          for (const name of [...model[kind]].filter((each) => paths.get(kind + each)!.includes(id))) {
            const renamed = rename.name + name.slice(tenant.length)
            model[kind].delete(name)
            model[kind].add(renamed)
            paths.set(kind + renamed, paths.get(kind + name)!)
          }
        }
      }
      await machine.interrupt(then)
      for (const kind of kinds) {
        for (const name of model[kind]) {
          const holder = machine.database.catalog.tenantByName(name)
          if (holder !== null) paths.set(kind + name, holder.path)
        }
      }
      for (const name of names.filter((each) => machine.database.catalog.tenantByName(each) !== null)) {
        const isUnder = (guarded: Set<string>) => [...guarded].some((top) => isWithin(name, top) || isWithin(top, name))
        const hasHolder = (top: string) => machine.database.catalog.tenantByName(top) !== null
        const [frozen, protect] = [model.freeze, model.protect].map((all) => (
          isUnder(new Set([...all].filter(hasHolder)))))
        const deletion: Operation = { type: 'tenant-delete', tenant: name, recursive: true }
        const reach = await machine.database.reachOf({ then: [deletion] })
        assert.deepEqual([reach.freezes.length > 0, reach.protections.length > 0], [frozen, protect], name)
      }
    }
    const { protections = [], freezes = [] } = machine.database.settings
    const listed = [protections, freezes].map((entries) => entries.map(({ tenant }) => tenant).sort())
    assert.deepEqual(listed, [[...model.protect].sort(), [...model.freeze].sort()])
    await machine.assertFollowerAgrees()
  }), { numRuns: 60 })
})
