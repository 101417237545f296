import type { ComponentChildren } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { ApiError, get, hasCredentials, setCredentials, signedOutEvent } from './api/call.ts'
import { CallerContext } from './api/caller.ts'
import { ProtectionsContext, useFollowedProtections } from './api/protections.ts'
import type { Caller } from '../presentation/responses.ts'
import { toMarkers } from './parts/text/invisible.ts'
import { DataPage } from './pages/data.tsx'
import { SignInPage } from './pages/sign-in.tsx'
import { lazy } from './parts/lazy.tsx'
import { Menu } from './parts/menu.tsx'
import { Failure, Notice } from './parts/notice.tsx'
import { link, useRoute, type Route } from './parts/route.ts'
import { SignInAgain } from './parts/sso/sign-in-again.tsx'

const AccessPage = lazy(async () => (await import('./pages/access.tsx')).AccessPage)
const ChangePage = lazy(async () => (await import('./pages/change.tsx')).ChangePage)
const ChangesPage = lazy(async () => (await import('./pages/changes.tsx')).ChangesPage)
const ComparePage = lazy(async () => (await import('./pages/compare.tsx')).ComparePage)
const LeasesPage = lazy(async () => (await import('./pages/leases.tsx')).LeasesPage)
const OperationsPage = lazy(async () => (await import('./pages/operations.tsx')).OperationsPage)
const ProposalPage = lazy(async () => (await import('./pages/proposal.tsx')).ProposalPage)
const ProposalsPage = lazy(async () => (await import('./pages/proposals.tsx')).ProposalsPage)
const ServicePage = lazy(async () => (await import('./pages/service.tsx')).ServicePage)
const ServicesPage = lazy(async () => (await import('./pages/services.tsx')).ServicesPage)
const SearchPage = lazy(async () => (await import('./pages/search.tsx')).SearchPage)

interface Session {
  caller?: Caller
  /** Reason why there is no caller */
  error?: Error
}

/** The header of all pages, and the page at the current address. Shows the sign-in page if the node requires it. */
export function App () {
  const route = useRoute()
  const [{ caller, error }, setSession] = useState<Session>({})
  const [signOutWarning, setSignOutWarning] = useState<string | null>(null)
  const loadCaller = (): void => {
    get<Caller>('whoami').then((found) => setSession({ caller: found }), (reason: Error) => setSession({ error: reason }))
  }
  useEffect(() => {
    const onSignedOut = (event: Event): void => setSession({ error: (event as CustomEvent<ApiError>).detail })
    addEventListener(signedOutEvent, onSignedOut)
    loadCaller()
    return () => removeEventListener(signedOutEvent, onSignedOut)
  }, [])
  useEffect(() => {
    document.title = toMarkers([...route.path].reverse().concat('Changewell').join(' · '))
    scrollTo(0, 0)
  }, [route.path.join('\n')])

  useEffect(() => {
    // The key / moves the focus to the search field.
    const onKeyDown = (event: KeyboardEvent): void => {
      if (event.key !== '/' || (event.target as HTMLElement).closest('input, textarea') !== null) return
      event.preventDefault()
      const fields = [...document.querySelectorAll<HTMLElement>('input[type=search]')]
      fields.findLast((field) => field.checkVisibility())?.focus()
    }
    addEventListener('keydown', onKeyDown)
    return () => removeEventListener('keydown', onKeyDown)
  }, [])

  const signIn = (authorization: string | null): void => {
    void setCredentials(authorization).then((warning) => setSignOutWarning(authorization === null ? warning : null))
    if (location.hash === signInLink) location.hash = link([])
    loadCaller()
  }
  const offersSignIn = caller?.permissive ? !hasCredentials() : caller?.identity === null && !caller.admin
  const needsSignIn = error instanceof ApiError && error.status === 401
  return (
    <>
      <header class='top'>
        <a class='brand' href={link([])}><Logo />Changewell</a>
        {caller !== undefined && <Menu caller={caller} page={route.path[0] ?? ''} />}
        <div class='account'>
          <a href='docs/'>Documentation</a>
          {caller === undefined && <a href='changewell.mjs' download class='wide'>Command line</a>}
          {caller === undefined && <a href='documentation' class='wide'>API</a>}
          {caller?.identity != null && <span class='identity'>{caller.identity}</span>}
          {hasCredentials() && !needsSignIn && <button class='quiet' onClick={() => signIn(null)}>Sign out</button>}
          {offersSignIn && <a href={signInLink}>Sign in</a>}
        </div>
      </header>
      <main>
        {signOutWarning !== null && <Notice kind='warning'>{signOutWarning}</Notice>}
        {caller !== undefined && <SignInAgain onSignIn={loadCaller} />}
        {needsSignIn || location.hash === signInLink
          ? <SignInPage error={needsSignIn ? error : undefined} onSignIn={signIn} />
          : caller === undefined
            ? <Failure error={error} />
            : (
              <CallerContext.Provider key={caller.identity} value={caller}>
                <WithProtections><Page route={route} /></WithProtections>
              </CallerContext.Provider>
              )}
      </main>
    </>
  )
}

function WithProtections ({ children }: { children: ComponentChildren }) {
  const protections = useFollowedProtections()
  // All pages repeat this request, so it also shows when the node loses its cluster.
  const lacksLeader = protections.error instanceof ApiError && protections.error.code === 'NO_LEADER'
  return (
    <ProtectionsContext.Provider value={protections}>
      {lacksLeader && (
        <Notice kind='warning'>
          This node cannot reach a leader, so this page may be out of date. Try the console of another node.
        </Notice>
      )}
      {children}
    </ProtectionsContext.Provider>
  )
}

const signInLink = link(['sign-in'])

function Page ({ route: { path: [name, ...rest], query } }: { route: Route }) {
  if (name === undefined) return <ServicesPage />
  if (name === 'services') return rest[0] === undefined ? <ServicesPage /> : <ServicePage key={rest.join('/')} name={rest.join('/')} query={query} />
  if (name === 'data') return <DataPage path={rest} />
  if (name === 'compare') return <ComparePage path={rest} query={query} />
  if (name === 'proposals' || name === 'rollouts') {
    if (rest[0] !== undefined) return <ProposalPage key={rest[0]} id={rest[0]} />
    return <ProposalsPage key={String(query)} query={query} />
  }
  if (name === 'search') return <SearchPage key={String(query)} query={query} />
  if (name === 'changes' && rest[0] !== undefined) return <ChangePage key={rest[0]} revision={rest[0]} />
  if (name === 'access') return <AccessPage part={rest[0]} />
  if (name === 'leases') return <LeasesPage after={query.get('after')} />
  if (name === 'operations') return <OperationsPage />
  if (name === 'changes') return <ChangesPage key={String(query)} query={query} />
  return <Notice kind='warning'>This page does not exist. Select a page in the menu.</Notice>
}

function Logo () {
  return (
    <svg width='22' height='22' viewBox='0 0 32 32' aria-hidden='true'>
      <rect width='32' height='32' rx='7' fill='#2f5fd8' />
      <path d='M9 10.5h14M9 16h9M9 21.5h5' stroke='#fff' stroke-width='3' stroke-linecap='round' />
    </svg>
  )
}
