import { useMemo, useState } from 'preact/hooks'
import { statusOf } from '../../presentation/protection.ts'
import { useProtections } from '../api/protections.ts'
import { findService, servicesOf } from '../api/services.ts'
import { useTenants } from '../api/tenants.ts'
import { lazy } from '../parts/lazy.tsx'
import { FreezeNotice, PageFreezes, RestrictionMarks } from '../parts/restrictions.tsx'
import { RoleMark } from '../parts/role-mark.tsx'
import { link } from '../parts/route.ts'
import { CollectionPage } from './collection.tsx'
import { TenantTree } from './tenant-tree.tsx'

const FirstStep = lazy(async () => (await import('../parts/first-step.tsx')).FirstStep)
const KeyPage = lazy(async () => (await import('./key.tsx')).KeyPage)
const TenantPage = lazy(async () => (await import('./tenant.tsx')).TenantPage)

/** The tenants, and next to them the selected tenant, collection or key. A narrow screen shows only one of the two. */
export function DataPage ({ path }: { path: string[] }) {
  const [tenant, collection, key] = path
  const [tenantsCreated, setTenantsCreated] = useState(0)
  const tenants = useTenants([tenantsCreated])
  const onCreated = (): void => setTenantsCreated((count) => count + 1)
  const { list } = useProtections()
  const selected = tenants.items.find(({ name }) => name === tenant)
  const services = useMemo(
    () => servicesOf(tenants.isComplete ? tenants.items : []), [tenants.items, tenants.isComplete])
  const service = tenant === undefined ? undefined : findService(services, tenant)
  const freezes = tenant === undefined ? [] : statusOf(list, tenant, collection).freezes
  return (
    <div class={`data ${tenant === undefined ? '' : 'selected'}`}>
      <TenantTree tenants={tenants} selected={tenant} onCreated={onCreated} />
      <section>
        {tenant === undefined && (tenants.isComplete && tenants.items.length === 0 ? <FirstStep /> : <p class='empty'>Select a tenant.</p>)}
        {tenant !== undefined && (
          <nav class='path' aria-label='Path'>
            <a href={link(['data'])}>Tenants</a>
            {path.slice(0, -1).map((name, at) => <a key={at} href={link(['data', ...path.slice(0, at + 1)])}>{name}</a>)}
            {selected?.ring === true && <span class='badge'>ring</span>}
            {selected !== undefined && <RoleMark tenant={tenant} hasText />}
            <RestrictionMarks tenant={tenant} collection={collection} hasText />
            {service !== undefined && <a class='service-link' href={link(['services', service.id])}>Service page</a>}
          </nav>
        )}
        <FreezeNotice freezes={freezes} />
        <PageFreezes.Provider value={freezes}>
          {key !== undefined && <KeyPage key={path.join('\n')} tenant={tenant!} collection={collection!} name={key} />}
          {path.length === 2 && <CollectionPage key={path.join('\n')} tenant={tenant!} collection={collection!} />}
          {path.length === 1 && <TenantPage key={tenant} tenant={tenant!} all={tenants.items} onCreated={onCreated} />}
        </PageFreezes.Provider>
      </section>
    </div>
  )
}
