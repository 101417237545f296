import { useState } from 'preact/hooks'
import { link } from '../parts/route.ts'
import { CollectionPage } from './collection.tsx'
import { KeyPage } from './key.tsx'
import { TenantPage } from './tenant.tsx'
import { TenantTree } from './tenant-tree.tsx'

/** The tenants, and next to them the selected tenant, collection or key. A narrow screen shows only one of the two. */
export function DataPage ({ path }: { path: string[] }) {
  const [tenant, collection, key] = path
  const [tenantsCreated, setTenantsCreated] = useState(0)
  return (
    <div class={`data ${tenant === undefined ? '' : 'selected'}`}>
      <TenantTree key={tenantsCreated} selected={tenant} onCreated={() => setTenantsCreated(tenantsCreated + 1)} />
      <section>
        {tenant === undefined && <p class='empty'>Select a tenant.</p>}
        {tenant !== undefined && (
          <nav class='path' aria-label='Path'>
            <a href={link(['data'])}>Tenants</a>
            {path.slice(0, -1).map((name, at) => <a key={at} href={link(['data', ...path.slice(0, at + 1)])}>{name}</a>)}
          </nav>
        )}
        {key !== undefined
          ? <KeyPage key={path.join('\n')} tenant={tenant!} collection={collection!} name={key} />
          : collection !== undefined
            ? <CollectionPage key={path.join('\n')} tenant={tenant!} collection={collection} />
            : tenant !== undefined && <TenantPage key={tenant} tenant={tenant} />}
      </section>
    </div>
  )
}
