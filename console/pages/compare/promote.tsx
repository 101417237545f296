import { useLayoutEffect, useState } from 'preact/hooks'
import type { Promotion } from '../../../presentation/responses.ts'
import { countText, shortList } from '../../../lib/amounts.ts'
import { roleOf, useCaller } from '../../api/caller.ts'
import { dryRunOf, isSubmitted, type DryRun, type Send, type Submission } from '../../api/submission.ts'
import { ChangePlan, confirmPlan, PreviewFailure, readPlan } from '../../parts/change-plan.tsx'
import { openSubmitted } from '../../parts/submit.tsx'
import type { Written } from '../../api/written.ts'
import type { Comparison } from './comparison.ts'

interface Props {
  comparison: Comparison
  /** The first choice for the source. The default is the last column but one. */
  source?: string | undefined
  keys: string[]
  onDone: (written: Written) => void
  onCancel: () => void
}

type Scope = 'keys' | 'collection' | 'tenant'

/** Copies the own values of one tenant to another. Each choice makes a new preview. */
export function Promote ({ comparison, source, keys, onDone, onCancel }: Props) {
  const { collection, columns, rows } = comparison
  const tenants = columns.map(({ tenant }) => tenant)
  const [{ from, to }, setPair] = useState({ from: source ?? tenants.at(-2)!, to: '' })
  const [scope, setScope] = useState<Scope>(keys.length > 0 ? 'keys' : 'collection')
  const [deletes, setDeletes] = useState(false)
  const [{ plan, error }, setPreview] = useState<{ plan?: Promotion<string>, error?: Error }>({})
  const [retry, setRetry] = useState<Submission>({})
  // The node rejects a key that neither tenant sets itself.
  const unset = new Set(rows.filter(({ cells }) => (
    [from, to].every((tenant) => cells[tenants.indexOf(tenant)]?.value?.from !== tenant))).map(({ key }) => key))
  const sent = keys.filter((key) => !unset.has(key))
  const isEmpty = to !== '' && scope === 'keys' && sent.length === 0
  const request = { from, to, ...scope !== 'tenant' && { collection }, ...scope === 'keys' && { keys: sent }, delete: deletes }
  const role = roleOf(useCaller(), to)
  const dryRun = (): Promise<Promotion<string>> => readPlan('promotions', { ...request, ...retry, ...dryRunOf(role) })

  useLayoutEffect(() => {
    let isCurrent = true
    setPreview({})
    if (to === '' || isEmpty) return
    dryRun().then((found) => ({ plan: found }), (reason: Error) => ({ error: reason }))
      .then((preview) => { if (isCurrent) setPreview(preview) })
    return () => { isCurrent = false }
  }, [JSON.stringify(request), retry])

  const confirm: Send = async (submission) => {
    const refresh = async (): Promise<void> => setPreview({ plan: await dryRun() })
    const result = await confirmPlan<Promotion>('promotions', { ...request, plan: plan!.plan, ...submission }, refresh)
    if (submission.dryRun) return result as DryRun
    if (isSubmitted(result)) return openSubmitted(result)
    const { previous, revision, changes } = result
    const count = countText(changes.filter(({ key }) => key !== undefined).length, 'key')
    onDone({ text: `Promoted ${count} from ${from} to ${to}`, tenant: to, previous, revision })
  }
  return (
    <>
      <div class='heading'><h2>Promote</h2></div>
      <div class='fields'>
        <label>
          From
          <select value={from} onChange={({ currentTarget }) => setPair({ from: currentTarget.value, to })}>
            {tenants.map(option)}
          </select>
        </label>
        <label>
          To
          <select value={to} onChange={({ currentTarget }) => setPair({ from, to: currentTarget.value })}>
            <option value='' disabled>Choose a tenant</option>
            {tenants.map(option)}
          </select>
        </label>
        <label>
          Keys
          <select value={scope} onChange={({ currentTarget }) => setScope(currentTarget.value as Scope)}>
            {keys.length > 0 && <option value='keys'>{keys.length === 1 ? keys[0] : countText(keys.length, 'chosen key')}</option>}
            <option value='collection'>All keys of {collection}</option>
            <option value='tenant'>All collections</option>
          </select>
        </label>
      </div>
      <label class='choice'>
        <input type='checkbox' checked={deletes} onChange={({ currentTarget }) => setDeletes(currentTarget.checked)} />
        Also delete the keys that {from} does not set itself
      </label>
      <p class='hint muted'>
        A promotion copies the own values of {from} in one atomic write. It does not copy inherited values.
        {plan !== undefined && plan.keptCount > 0 && ` ${to} keeps ${countText(plan.keptCount, 'other key')}.`}
        {plan !== undefined && plan.skippedCount > 0 && ` It leaves out ${countText(plan.skippedCount, 'key')} with a time or a lease.`}
      </p>
      {plan !== undefined && plan.excludedCount > 0 && (
        <p>
          Not promoted, because their schema has <code>"x-promote": false</code>:{' '}
          {shortList(plan.excluded.map(pathOf), plan.excludedCount)}
        </p>
      )}
      {plan !== undefined && plan.sealedCount > 0 && (
        <p>Not promoted, because they are sealed: {shortList(plan.sealed.map(pathOf), plan.sealedCount)}</p>
      )}
      {isEmpty && <p>Nothing would change, because {from} does not set these keys itself.</p>}
      <PreviewFailure error={error} message={retry.message} onRetry={setRetry} />
      {plan !== undefined && (
        <ChangePlan
          label={`Promote to ${to}`} role={role} changes={plan.changes} skippedChecks={plan.skippedChecks}
          message={retry.message} onConfirm={confirm} onCancel={onCancel}
        />
      )}
    </>
  )
}

function pathOf ({ collection, key }: { collection: string, key: string }): string {
  return `${collection}/${key}`
}

function option (tenant: string) {
  return <option key={tenant} value={tenant}>{tenant}</option>
}
