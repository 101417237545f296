/*
 * Callers create, rotate and revoke tokens at random, partly at the same time, while an administrator changes their
 * rules. After each step, no secret may have a right or a lifetime that the caller who obtained it lacks.
 */
import assert from 'node:assert/strict'
import { test } from 'tap'
import type { Grant } from '../../model/access.ts'
import { startNode } from '../support/node.ts'
import { Random } from '../support/random.ts'
import { seeds } from '../support/seed.ts'
import { bearer, files } from './files.ts'
import { withSecret, type Credentials } from './secured.ts'

const patterns = ['*', 'a', 'a', 'b', 'a/x', 'a/x', '*/x', 'a/*', 'b/y']
const tenants = ['a', 'b', 'c'].flatMap((top) => [top, `${top}/x`, `${top}/y`, `${top}/z`])
const names = ['t1', 't2', 't3', 't4', 't5', 't6']
const people = ['ann', 'bob']

interface Holder {
  credentials: Credentials
  /** The name of the token, or of the person. */
  name: string
  /** The holder that obtained the secret. Null for a person. */
  granter: Holder | null
  isReplaced?: true
}

/** Lists each single thing that rights allow. */
function abilitiesOf (grant: Partial<Grant>): string[] {
  const on = (role: 'read' | 'write'): string[] => tenants
    .filter((tenant) => grant[role]?.some((each) => new RegExp(`^${each.replaceAll('*', '[^/]+')}(/|$)`).test(tenant)))
    .map((tenant) => `${role} ${tenant}`)
  return [...on('read'), ...on('write'), ...(['admin', 'metrics'] as const).filter((role) => grant[role])]
}

test('no sequence of grants gives anyone more than the granter has', async (t) => {
  const policy = { identities: { root: { read: ['*'], write: ['*'], admin: true, metrics: true } } }
  const node = await startNode(t, { ...files(t, { tokens: ['root', ...people], policy }).config, authFailuresMax: 1_000_000 })
  const root = bearer('root')
  const done = new Set<string>()
  for (const seed of seeds(3)) {
    const random = new Random(seed)
    const some = (): string[] => Array.from({ length: random.below(3) }, () => random.pick(patterns))
    const lifetime = (): number | undefined => random.pick([undefined, undefined, 1000, 2000, 3000])
    let holders: Holder[] = people.map((name) => ({ name, credentials: bearer(name), granter: null }))
    for (const name of names) await node.delete(`/tokens/${name}`, root)
    for (const name of people) await node.put(`/rules/user:${name}`, { read: ['*'], write: ['a', '*/x'] }, root)

    async function act (name: string): Promise<void> {
      const caller = random.pick(holders)
      const kind = random.weighted([[6, 'create'], [4, 'rotate'], [1, 'revoke'], [1, 'rule']])
      const any = { read: some(), write: some(), admin: random.chance(0.05), metrics: random.chance(0.1) }
      // Random rights are mostly refused.
      const { read, write } = (await node.get('/whoami', caller.credentials)).body
      const rights = kind === 'create' && random.chance(0.6) ? { read, write } : any
      const { status, body } = await ({
        create: () => node.post('/tokens', { name, ...rights, expiresSeconds: lifetime() }, caller.credentials),
        rotate: () => node.post(`/tokens/${name}/rotate`, { overlapSeconds: random.pick([0, 500]), expiresSeconds: lifetime() }, caller.credentials),
        revoke: () => node.delete(`/tokens/${name}`, caller.credentials),
        rule: () => node.put(`/rules/user:${random.pick(people)}`, { ...rights, write: ['a/x', ...some()], admin: false }, root),
      })[kind]!()
      assert.ok(status < 500, JSON.stringify(body))
      done.add(`${kind} ${status}`)
      if (body.secret === undefined) return
      const granter = caller.name === name ? caller.granter : caller
      for (const holder of holders) if (holder.name === name) holder.isReplaced = true
      holders.push({ name, credentials: withSecret(body.secret), granter })
    }

    for (let step = 0; step < 60; step++) {
      await Promise.all(random.shuffled(names).slice(0, random.pick([1, 1, 2])).map(act))
      const abilities = new Map(await Promise.all(holders.map(async (holder) => {
        const { status, body } = await node.get('/whoami', holder.credentials)
        return [holder, status === 401 ? null : abilitiesOf(body)] as const
      })))
      holders = holders.filter((holder) => abilities.get(holder) !== null)
      const listed = (await node.get('/tokens', root)).body.tokens as Array<{ name: string, expiresAt: string | null }>
      const endOf = ({ name }: Holder): string => listed.find((token) => token.name === name)?.expiresAt ?? 'never'
      for (const holder of holders) {
        const own = abilities.get(holder)!
        const context = `seed ${seed}, step ${step}: ${holder.name} from ${holder.granter?.name}`
        if (holder.isReplaced !== true && holder.granter !== null) {
          // The granter can have a new secret.
          const granter = holders.findLast(({ name }) => name === holder.granter!.name)
          assert.ok(granter !== undefined, `outlives its granter: ${context}`)
          assert.deepEqual(own.filter((each) => !abilities.get(granter)!.includes(each)), [], context)
          assert.ok(endOf(holder) <= endOf(granter), `lasts longer: ${context}`)
        }
      }
    }
  }
  t.strictSame(['create 201', 'create 403', 'rotate 200', 'rotate 404', 'revoke 200', 'rule 200'].filter((each) => !done.has(each)), [])
})
