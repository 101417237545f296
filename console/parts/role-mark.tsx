import { roleOf, useCaller } from '../api/caller.ts'
import { Icon } from './icon.tsx'

const marks = {
  propose: { icon: 'lock', text: 'Changes need approval' },
  read: { icon: 'eye', text: 'Read-only' },
} as const

/** Marks a tenant that the caller cannot write directly. */
export function RoleMark ({ tenant, hasText = false }: { tenant: string, hasText?: boolean }) {
  const role = roleOf(useCaller(), tenant)
  if (role === 'write') return null
  const { icon, text } = marks[role]
  if (hasText) return <span class={`role-mark with-text may-${role}`}><Icon name={icon} />{text}</span>
  return <span class={`role-mark may-${role}`} role='img' aria-label={text} title={text}><Icon name={icon} /></span>
}
