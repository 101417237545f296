import { useState } from 'preact/hooks'
import { canWrite, useCaller } from '../api/caller.ts'
import { lineOf } from '../api/services.ts'
import { submitChanges } from '../api/submission.ts'
import { Failure } from './notice.tsx'
import { link } from './route.ts'

const collection = 'env'

/** Replaces a page while the caller sees no tenant. */
export function FirstStep () {
  if (!canWrite(useCaller(), '*')) {
    return (
      <div class='first-step'>
        <h1>No tenants yet</h1>
        <p class='muted'>There is no tenant that you can read. Ask an administrator to create the tenant of your service, and to give you a role on it.</p>
      </div>
    )
  }
  return (
    <div class='first-step'>
      <h1>Add your first service</h1>
      <p class='muted'>A service keeps its values in a tenant. Name it, and then import your <code>.env</code> file or enter the first key.</p>
      <NewService />
      <p class='muted'>On the command line, one command creates the tenant and imports the file:</p>
      <pre class='json'>changewell import .env shop/env</pre>
      <h2>Or look around first</h2>
      <p class='muted'>This command starts a temporary node with an example company, where you can watch a bad change being taken back:</p>
      <pre class='json'>changewell demo</pre>
      <p><a class='inline' href='docs/start/getting-started'>Getting started</a> · <a class='inline' href='docs/start/many-services'>Many services</a></p>
    </div>
  )
}

function NewService () {
  const [error, setError] = useState<Error>()
  const [isBusy, setBusy] = useState(false)
  const onSubmit = async (event: SubmitEvent): Promise<void> => {
    event.preventDefault()
    const tenant = String(new FormData(event.currentTarget as HTMLFormElement).get('tenant')).trim()
    setBusy(true)
    try {
      await submitChanges([
        ...lineOf(tenant).map((name) => ({ type: 'tenant-create' as const, tenant: name })), { type: 'collection-create', tenant, collection },
      ], {})
      location.hash = link(['data', tenant, collection])
    } catch (reason) {
      setError(reason as Error)
    }
    setBusy(false)
  }
  return (
    <form class='panel plan' onSubmit={onSubmit}>
      <label>
        Tenant of the service
        <input name='tenant' placeholder='acme/production/checkout' required spellcheck={false} autocapitalize='off' autocomplete='off' />
        <small>One word, or company/environment/service. This also creates the collection {collection}.</small>
      </label>
      <Failure error={error} />
      <div class='actions'><button class='primary' disabled={isBusy}>Create the service</button></div>
    </form>
  )
}
