import type { TenantPage } from '../../presentation/responses.ts'
import { get, url } from '../api/call.ts'
import { useLoaded } from '../api/load.ts'
import { withLargePage } from '../api/tenants.ts'

interface Props {
  tenant: string
  isProtected: boolean
  /** Gets the text for `parseStages`. A form can also read the field `stages`. */
  onChange?: (text: string) => void
}

/** A field for the stages of a rollout. */
export function StagesField ({ tenant, isProtected, onChange }: Props) {
  const { value: rings = [] } = useLoaded((signal) => readRings(tenant, signal), [tenant])
  const ringExample = rings.slice(0, 3).map((ring) => `${ring}:10m`).join()
  return (
    <label class='stages-field'>
      Stages (optional)
      <input
        name='stages' spellcheck={false} autocapitalize='off' autocomplete='off'
        onInput={({ currentTarget }) => onChange?.(currentTarget.value)}
      />
      <small>
        Such as 5%:10m,25%:30m{rings.length > 0 && `, or ${ringExample} for rings`}.{' '}
        If empty, {isProtected ? 'the stages of the protection apply' : "a proposal gets the tenant's default"}.
      </small>
    </label>
  )
}

/** Returns the last segments of the names of the rings of a tenant. */
export async function readRings (tenant: string, signal: AbortSignal): Promise<string[]> {
  const { tenants } = await withLargePage((limit) => get<TenantPage>(url`tenants?parent=${tenant}&limit=${limit}`, signal))
  return tenants.filter(({ ring }) => ring === true).map(({ name }) => name.slice(tenant.length + 1)).filter((name) => !name.includes('/'))
}
