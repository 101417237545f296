import { useMemo } from 'preact/hooks'
import { findService, rootsOf, servicesOf, type Service } from '../api/services.ts'
import { useTenants } from '../api/tenants.ts'
import { statusOf } from '../../presentation/protection.ts'
import { useProtections } from '../api/protections.ts'
import { Failure, Notice } from '../parts/notice.tsx'
import { FreezeNotice } from '../parts/restrictions.tsx'
import { link } from '../parts/route.ts'
import { Keys, viewOf, type View } from './compare/keys.tsx'
import { useComparison } from './compare/use-comparison.ts'
import { InstanceAlarm, Instances, useInstances } from './service/instances.tsx'
import { LeftOutNotice } from './service/left-out.tsx'
import { RecentChanges } from './service/recent-changes.tsx'
import { Rollouts } from './service/rollouts.tsx'

/** Each environment needs its own requests. */
const environmentsMax = 8

/**
 * The values of one service in all its environments, its instances and its recent changes.
 *
 * @param name the id of the service, or one of its tenants
 */
export function ServicePage ({ name, query }: { name: string, query: URLSearchParams }) {
  const { items, isComplete, error } = useTenants()
  const service = useMemo(() => isComplete ? findService(servicesOf(items), name) : undefined, [items, isComplete])
  return (
    <div class='service'>
      <p class='path'><a href={link(['services'])}>Services</a></p>
      <Failure error={error} />
      {isComplete && service === undefined && <Notice kind='warning'>You can read no service with the name {name}.</Notice>}
      {service !== undefined && <Sections whole={service} view={viewOf(query)} />}
    </div>
  )
}

function Sections ({ whole, view }: { whole: Service, view: View }) {
  // Production comes last, and matters most.
  const service = { ...whole, environments: whole.environments.slice(-environmentsMax) }
  const { id, name, root, environments } = service
  const tenants = [...root === undefined ? [] : [root], ...environments.map(({ tenant }) => tenant)]
  const { collection, prefix } = view
  const { value: comparison, error, reload } = useComparison({ tenants, collection, prefix })
  const show = (changed: Partial<View>): void => location.replace(
    link(['services', id], { ...view, collection: collection || (comparison?.collection ?? ''), ...changed }))
  const instances = useInstances(service)
  const { list } = useProtections()
  const freezes = [...new Set(tenants.flatMap((tenant) => statusOf(list, tenant).freezes))]
  return (
    <>
      <h1>{name} {id !== name && <span class='muted'>{id}</span>}</h1>
      <FreezeNotice freezes={freezes} />
      <InstanceAlarm {...instances} />
      <LeftOutNotice roots={rootsOf(service)} />
      {whole.environments.length > environmentsMax && (
        <Notice kind='warning'>This page shows {environmentsMax} of {whole.environments.length} environments. The others are under Data.</Notice>
      )}
      <Rollouts roots={rootsOf(service)} />
      <section class='service-values' aria-label='Values'>
        <div class='heading'><h2>Values</h2><span class='muted wide'>Select a value to open it.</span></div>
        <Failure error={error} />
        {comparison?.collection === '' && (
          <p class='panel empty'>This service has no values yet. Create a collection in <a class='inline' href={link(['data', tenants[0]!])}>{tenants[0]}</a>.</p>
        )}
        {comparison !== undefined && comparison.collection !== '' && (
          <Keys comparison={comparison} view={view} show={show} onWritten={reload} environments={environments} />
        )}
      </section>
      <div class='overview'>
        <Instances {...instances} />
        <RecentChanges roots={rootsOf(service)} />
      </div>
    </>
  )
}
