import { test } from 'tap'
import { WriteValidator, type WriteValidatorOptions } from '../../plugins/write-checks/validator.ts'
import { checkOf } from '../../plugins/features/webhooks/call.ts'
import { Catalog } from '../../storage/rows/catalog.ts'
import type { Problem } from '../../model/problem.ts'
import type { Webhook } from '../../model/types.ts'
import { waitFor } from '../support/wait-for.ts'
import { refuse, startHook } from './hook.ts'

/** Creates a validator that records the result of each write. */
function build (hooks: () => readonly Webhook[], catchUp: WriteValidatorOptions['catchUp']) {
  const catalog = new Catalog()
  const validator = new WriteValidator({
    checks: () => hooks().map(checkOf),
    catalog: () => catalog,
    catchUp,
    hasOutcome: async () => false,
    bytesMax: 1000,
    ownerOf: () => '',
  })
  const events: string[] = []
  const validate = (requestId: string): void => {
    validator.validate({
      draft: { compare: [], then: [{ type: 'put' }] },
      requestId,
      isWanted: () => true,
      pass: () => { events.push(requestId) },
      refuse: (problem: Problem | null) => { events.push(`${requestId}: ${problem?.code ?? 'elsewhere'}`) },
    })
  }
  return { validator, events, validate }
}

test('delays writes until a new leader has caught up, then calls the current hooks', async (t) => {
  const { url } = await startHook(t, refuse('no'))
  const hooks: Webhook[] = []
  let caughtUp!: () => void
  const { validator, events, validate } = build(() => hooks, () => new Promise((resolve) => { caughtUp = resolve }))
  validate('first')
  validate('second')
  t.strictSame(events, [], 'no write passes validation before the leader has caught up')
  hooks.push({ name: 'naming', url, headers: {}, timeoutMs: 60_000, onFailure: 'fail-closed' })
  caughtUp()
  await waitFor(() => events.length === 2, 'both writes to be rejected')
  t.strictSame([...events.splice(0)].sort(), ['first: WRITE_REJECTED', 'second: WRITE_REJECTED'])
  hooks.pop()
  validate('third')
  t.strictSame(events.splice(0), ['third'], 'writes pass validation without delay after the leader has caught up')
  validator.abandon()
  validate('fourth')
  t.strictSame(events, [], 'after another election, writes wait until the leader has caught up')
  validator.abandon()
  t.strictSame(events, ['fourth: elsewhere'])
})

test('allows a retry on the next leader if this leader cannot apply earlier changes', async (t) => {
  const { events, validate } = build(() => [], () => Promise.reject(new Error('no leader')))
  validate('first')
  await waitFor(() => events.length === 1, 'the result')
  t.strictSame(events, ['first: elsewhere'])
})
