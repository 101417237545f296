/** Finds and shows the protections and freezes that apply to a write. */
import { createContext } from 'preact'
import { numberText } from '../../lib/amounts.ts'
import { authorText } from '../../presentation/author-text.ts'
import { keysByCollection } from '../../presentation/differences.ts'
import { statusOf, type ProtectionList, type ShownFreeze, type ShownProtection } from '../../presentation/protection.ts'
import { stagesText } from '../../model/stage-notation.ts'
import { canRead, useCaller } from '../api/caller.ts'
import { useLoaded } from '../api/load.ts'
import { useProtections } from '../api/protections.ts'
import { Icon } from './icon.tsx'
import { Moment } from './moment.tsx'
import { readReach } from './reach.tsx'
import { link } from './route.ts'

/** A place that a write changes. */
export interface Target {
  tenant: string
  collection?: string | undefined
  /** Without keys, the write can reach each tenant below. */
  keys?: string[] | undefined
}

interface Changed {
  tenant: string
  collection?: string
  key?: string
}

export function targetsOf (changes: readonly Changed[]): Target[] {
  const others = changes.filter(({ key }) => key === undefined)
  return [...keysByCollection(changes), ...others.map(({ tenant, collection }) => ({ tenant, collection }))]
}

export interface Restrictions {
  protections: ShownProtection[]
  freezes: ShownFreeze[]
  /** False if the write may reach none of the protections */
  isCertain: boolean
}

/** Each of these targets needs a request. The others count as reaching each tenant below. */
const reachesMax = 20

/** The limit of one request for the reach */
const keysMax = 100

/** A longer list would hide the rest of the page. */
const shownMax = 5

/** Returns the restrictions of the targets, and of the tenants that inherit from them. Only the node decides. */
export function useRestrictions (targets: Target[]): Restrictions {
  const { list } = useProtections()
  const asked = targets.filter((target) => target.keys !== undefined && restrictedBelow(list, target).length > 0)
  const { value: reaches } = useLoaded((signal) => (
    Promise.all(asked.slice(0, reachesMax).map((target) => readReached(target, signal).catch(() => null)))
  ), [JSON.stringify(asked)])
  const unknown = [
    ...targets.filter(({ keys }) => keys === undefined),
    ...reaches === undefined ? [] : asked.filter((_, at) => reaches[at] == null),
  ]
  const statusesOf = (places: Target[]) => places.map(({ tenant, collection }) => statusOf(list, tenant, collection))
  const certain = statusesOf([...targets, ...reaches?.flatMap((reached) => reached ?? []) ?? []])
  const all = [...certain, ...statusesOf(unknown.flatMap((target) => restrictedBelow(list, target)))]
  return {
    protections: [...new Set(all.flatMap(({ protection }) => protection ?? []))],
    freezes: [...new Set(all.flatMap(({ freezes }) => freezes))],
    isCertain: certain.some(({ protection }) => protection !== undefined),
  }
}

function restrictedBelow (list: ProtectionList, { tenant, collection }: Target): Target[] {
  const { protections, freezes } = statusOf(list, tenant, collection).below
  return [...protections, ...freezes].map((each) => ({ tenant: each.tenant, collection }))
}

/** Returns null if the node does not name all tenants that inherit the keys. */
async function readReached ({ tenant, collection = '', keys = [] }: Target, signal: AbortSignal): Promise<Target[] | null> {
  const reach = await readReach({ tenant, collection }, keys.slice(0, keysMax), signal)
  const isPartial = reach.shared && reach.keys.length < keys.length
  if (isPartial || reach.keys.some(({ reaches, reachesCount }) => reaches.length < reachesCount)) return null
  return [...new Set(reach.keys.flatMap(({ reaches }) => reaches))].map((name) => ({ tenant: name, collection }))
}

/** The freezes that the page shows at its top. A form does not repeat them. */
export const PageFreezes = createContext<ShownFreeze[]>([])

interface FreezeProps {
  freezes: ShownFreeze[]
  /** Says what the freezes cause. */
  children?: string
}

/** Shows who has frozen which tenants, when and why. Shows nothing without freezes. */
export function FreezeNotice ({ freezes, children }: FreezeProps) {
  if (freezes.length === 0) return null
  const shown = freezes.slice(0, shownMax)
  return (
    <div class='notice restriction frozen' role='note' aria-label='Freeze'>
      <Icon name='snowflake' />
      {shown.map((freeze) => (
        <p key={freeze.tenant}>
          <b><TenantName name={freeze.tenant} /> is frozen:</b> <q>{freeze.reason}</q>{' '}
          <span class='muted'>
            {authorText(freeze.identity, freeze) ?? 'An anonymous caller'}, <Moment time={freeze.createdAt} />
          </span>
        </p>
      ))}
      <More count={freezes.length - shown.length} />
      <p class='muted'>{children ?? 'Only an undo or an emergency write can change values there.'}</p>
    </div>
  )
}

/** Shows the stages of protected tenants. Shows nothing without protections. */
export function ProtectionNotice ({ protections, children }: { protections: ShownProtection[], children: string }) {
  if (protections.length === 0) return null
  return (
    <div class='notice restriction protected' role='note' aria-label='Protection'>
      <Icon name='shield' />
      {protections.slice(0, shownMax).map(({ tenant, stages, exempt, requireTrial }) => (
        <p key={tenant}>
          <b><TenantName name={tenant} /> is protected</b> with the stages <code>{stagesText(stages)}</code>.
          {requireTrial && ' A program must try each change.'}
          {exempt.length > 0 && ` Exempt: ${exempt.join(', ')}.`}
        </p>
      ))}
      <More count={protections.length - shownMax} />
      <p class='muted'>{children}</p>
    </div>
  )
}

function TenantName ({ name }: { name: string }) {
  return canRead(useCaller(), name) ? <a href={link(['data', name])}>{name}</a> : <>{name}</>
}

function More ({ count }: { count: number }) {
  return count > 0 ? <p>and {numberText(count)} more</p> : null
}

const marks = { frozen: { icon: 'snowflake', text: 'Frozen' }, protected: { icon: 'shield', text: 'Protected' } } as const

/** Labels a tenant that is frozen or protected, also through an ancestor. */
export function RestrictionMarks ({ tenant, collection, hasText = false }: Target & { hasText?: boolean }) {
  const { protection, freezes } = statusOf(useProtections().list, tenant, collection)
  const mark = (kind: keyof typeof marks) => {
    const { icon, text } = marks[kind]
    if (hasText) return <span class={`role-mark with-text ${kind}`}><Icon name={icon} />{text}</span>
    return <span class={`role-mark ${kind}`} role='img' aria-label={text} title={text}><Icon name={icon} /></span>
  }
  return <>{freezes.length > 0 && mark('frozen')}{protection !== undefined && mark('protected')}</>
}
