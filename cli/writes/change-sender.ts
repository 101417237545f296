import { stdout } from 'node:process'
import { jsonWith, RawJson } from '../../model/json/raw-json.ts'
import type { Import, Submitted } from '../../presentation/responses.ts'
import { openStreamCall, type StreamCall } from '../api/call.ts'
import { renderChange, type Change } from '../api/change.ts'
import { findEffective, inheritedFrom, type EffectiveValue } from '../api/inheritance.ts'
import { explainMissingExpiry, explainOldNode } from '../api/old-node.ts'
import { PendingChanges } from '../api/pending-changes.ts'
import { isSubmitted, postWrite } from '../api/post-write.ts'
import { toJsonText } from '../api/raw-json.ts'
import { describeReach, readReach, withReach } from '../api/reach.ts'
import type { Outcome, WriteMode } from '../api/write-plan.ts'
import { printStaging } from '../terminal/staging.ts'
import { hasPermanentValue } from './expiry-warnings.ts'
import { describeChange, type ListedChange } from './listed-changes.ts'
import type { WriteOptions } from './write-options.ts'

type Options = Pick<WriteOptions, 'url' | 'tag' | 'message' | 'json'>

/** The steps of a plan whose changes the command itself lists. They use `POST /imports`. */
export class ChangeSender {
  readonly #options: Options
  #pending: PendingChanges | undefined

  constructor (options: Options) {
    this.#options = options
  }

  /** Call this before a direct write. A submission that follows it uses the same list. */
  async listRollouts (): Promise<PendingChanges> {
    this.#pending ??= await PendingChanges.list(this.#options.url, false)
    return this.#pending
  }

  /** Checks that the cluster would accept changes of keys, and prints them with their reach. */
  async preview (changes: Change[], mode: WriteMode): Promise<void> {
    const { url, json } = this.#options
    const pending = await this.#listRolloutsAndProposals()
    const checked = await this.post(changes, mode).catch(explainOldNode('dry runs'))
    await pending.warn(changes, changes, mode)

    const send = await openStreamCall(url)
    const listed: ListedChange[] = []
    for (const change of changes) listed.push(await withCurrentValue(send, change))
    const reach = await readReach(url, changes)
    if (json) {
      const staging = checked?.staging && `,"staging":${JSON.stringify(checked.staging)}`
      const object = `{"changes":[${listed.map(toJsonText).join()}]${staging ?? ''}}`
      stdout.write(`${withReach(object, reach)}\n`)
    } else {
      const description = listed.map(describeChange).join('') + describeReach(reach)
      stdout.write(`${description}Nothing was written.\n`)
    }
    printStaging(checked)
  }

  /** Stores changes as a proposal, or starts their rollout. */
  async submit (changes: Change[], mode: WriteMode): Promise<Outcome> {
    const pending = await this.#listRolloutsAndProposals()
    const response = await this.post<Submitted | Import>(changes, mode)
    await pending.warn([], changes, mode)
    if (isSubmitted(response)) return { type: 'submitted', submitted: response }
    return { type: 'unprotected', response, tenants: changes.map(({ tenant }) => tenant) }
  }

  /** Sends changes as one atomic write or its dry run, and prints nothing. */
  async post<Body = Import> (changes: Change[], mode: WriteMode): Promise<Body> {
    const { url, tag, message } = this.#options
    const fields = { dryRun: mode.dryRun ?? false, tags: tag, message }
    const content = jsonWith(fields, { changes: `[${changes.map(renderChange).join()}]` })
    const send = await openStreamCall(url)
    const text = await postWrite(send, '/imports', content, mode).catch(explainMissingExpiry)
    return JSON.parse(text.toString()) as Body
  }

  async #listRolloutsAndProposals (): Promise<PendingChanges> {
    const pending = await this.listRollouts()
    await pending.addProposals()
    return pending
  }
}

async function withCurrentValue (send: StreamCall, planned: Change): Promise<ListedChange> {
  const { ifRevision, keepPrevious, data, ...change } = planned
  const { type, tenant, collection, key } = change
  const current = await findEffective(send, { tenant, collection: collection! }, key!)
  // Only a permanent value of the tenant itself returns.
  const returns = keepPrevious === true && hasPermanentValue(current)
  return {
    ...change,
    ...returns && { keepPrevious },
    ...current !== null && fieldsOf(current, type),
    ...data && { data: new RawJson(data) },
  }
}

function fieldsOf (current: EffectiveValue, type: Change['type']): Partial<ListedChange> {
  const { data, overrides } = current
  const from = inheritedFrom(current)
  if (from !== undefined) return { inheritedFrom: from, inherited: data }
  const inheritsAgain = type === 'delete' && overrides !== undefined
  return inheritsAgain ? { inheritedFrom: overrides, before: data } : { before: data }
}
