import type { Caller } from '../../presentation/responses.ts'
import { Dropdown } from './dropdown.tsx'
import { link } from './route.ts'

const daily = { '': 'Services', data: 'Data', proposals: 'Proposals', changes: 'Changes' }

const rare = { compare: 'Compare', search: 'Search', leases: 'Leases', access: 'Access', operations: 'Operations' }

const aliases = new Map([['services', ''], ['rollouts', 'proposals']])

/** @param page the first name in the current address */
export function Menu ({ caller, page }: { caller: Caller, page: string }) {
  const current = aliases.get(page) ?? page
  const offered = (pages: Record<string, string>) => Object.entries(pages).filter(([name]) => isOffered(name, caller))
  const linksTo = (pages: Record<string, string>) => offered(pages).map(([name, title]) => (
    <a key={name} href={link(name === '' ? [] : [name])} aria-current={name === current ? 'page' : undefined}>
      {title}{name === 'proposals' && <span class='wide'>&nbsp;and rollouts</span>}
    </a>
  ))
  return (
    <nav aria-label='Pages'>
      {linksTo(daily)}
      <Dropdown label='More'>
        {linksTo(rare)}
        <hr />
        <a href='changewell.mjs' download>Command line</a>
        <a href='documentation'>API</a>
      </Dropdown>
    </nav>
  )
}

function isOffered (page: string, { admin, metrics, audit, write, propose = [], approve = [] }: Caller): boolean {
  if (admin) return true
  if (page === 'operations') return metrics
  if (page === 'access') return audit === true || [...write, ...propose, ...approve].length > 0
  return page !== 'leases' || write.length > 0
}
