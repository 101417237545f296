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
  action: fc.constantFrom('create', 'create', 'rename', 'rename', 'failed rename', 'delete', 'delete', 'restore', 'restore', 'protect', 'unprotect', 'freeze', 'unfreeze'),
  tenant: fc.constantFrom(...names),
  then: interruption,
}), { maxLength: 40, size: 'max' })

/** Replaces the last segment: `x` becomes `a` or `b`, and these become `x`. */
function otherName (name: string): string {
  return name === 'x' ? 'a' : name.slice(0, -1) + (name.endsWith('x') ? 'b' : 'x')
}

interface Tenant { name: string, path: number[] }

/** By the name of each entry: the ids of the tenant to which it returns, and of the ancestors of that tenant. */
class Names {
  readonly protect = new Map<string, number[]>()
  readonly freeze = new Map<string, number[]>()

  /** @param subtree the renamed tenant, and then its descendants */
  rename (subtree: Tenant[], name: string): void {
    const { name: previous, path: ids } = subtree[0]!
    for (const entries of [this.protect, this.freeze]) {
      for (const [tenant, path] of [...entries].filter(([each]) => isWithin(each, previous))) {
        if (!path.includes(ids.at(-1)!) && !subtree.some((each) => each.name === tenant)) continue
        entries.delete(tenant)
        entries.set(name + tenant.slice(previous.length), path)
      }
    }
  }

  delete (subtree: Tenant[]): void {
    for (const entries of [this.protect, this.freeze]) {
      for (const { name, path } of subtree) if (entries.has(name)) entries.set(name, path)
    }
  }

  restore (id: number, restored: Tenant): void {
    const newId = restored.path.at(-1)!
    for (const entries of [this.protect, this.freeze]) {
      for (const [tenant, path] of entries) entries.set(tenant, path.map((each) => each === id ? newId : each))
      const own = [...entries].find(([, path]) => path.at(-1) === newId)
      if (own === undefined) continue
      entries.delete(own[0])
      entries.set(restored.name, restored.path)
    }
  }
}

test('keeps protections and freezes under the last names of their tenants', async (t) => {
  await holds(t, fc.asyncProperty(namingSteps, async (list) => {
    const machine = await startMachine(5)
    const model = new Names()
    /** The ids of the deleted tenants, by their last name. */
    const deleted = new Map<string, number>()
    for (const { action, tenant, then } of list) {
      const { catalog } = machine.database
      const node = catalog.tenantByName(tenant)
      const subtree = node === null ? [] : catalog.unsortedTenants(node).map(({ name, path }) => ({ name, path }))
      const rename: Operation = { type: 'tenant-rename', tenant, name: otherName(tenant) }
      const succeeds = async (...operations: Operation[]) => await machine.write(operations, true) === undefined
      if (action === 'create') await succeeds({ type: 'tenant-create', tenant })
      else if (action === 'failed rename') await succeeds(rename, { type: 'tenant-delete', tenant: 'none' })
      else if (action === 'rename') {
        if (await succeeds(rename)) model.rename(subtree, rename.name!)
      } else if (action === 'delete') {
        await succeeds({ type: 'tenant-delete', tenant, recursive: true })
        for (const { name, path } of subtree) deleted.set(name, path.at(-1)!)
        model.delete(subtree)
      } else if (action === 'restore') {
        const continues = [{ tenant: deleted.get(tenant) ?? 0, collection: 0 }]
        if (await succeeds({ type: 'tenant-create', tenant, continues })) {
          model.restore(continues[0]!.tenant, machine.database.catalog.tenantByName(tenant)!)
        }
      } else if (await machine.guard(action, tenant) === undefined) {
        const entries = model[action.endsWith('freeze') ? 'freeze' : 'protect']
        if (action.startsWith('un')) entries.delete(tenant)
        else if (action === 'protect' || !entries.has(tenant)) entries.set(tenant, node!.path)
      }
      await machine.interrupt(then)
      for (const name of names.filter((each) => machine.database.catalog.tenantByName(each) !== null)) {
        const isUnder = (guarded: Set<string>) => [...guarded].some((top) => isWithin(name, top) || isWithin(top, name))
        const hasHolder = (top: string) => machine.database.catalog.tenantByName(top) !== null
        const [frozen, protect] = [model.freeze, model.protect].map((all) => (
          isUnder(new Set([...all.keys()].filter(hasHolder)))))
        const deletion: Operation = { type: 'tenant-delete', tenant: name, recursive: true }
        const reach = await machine.database.reachOf({ then: [deletion] })
        assert.deepEqual([reach.freezes.length > 0, reach.protections.length > 0], [frozen, protect], name)
      }
    }
    const { protections = [], freezes = [] } = machine.database.settings
    const listed = [protections, freezes].map((entries) => entries.map(({ tenant }) => tenant).sort())
    assert.deepEqual(listed, [[...model.protect.keys()].sort(), [...model.freeze.keys()].sort()])
    await machine.assertFollowerAgrees()
  }), { numRuns: 60 })
})
