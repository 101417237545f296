import { useLayoutEffect, useState } from 'preact/hooks'

/**
 * The address of a page is in the fragment of the URL, such as `#/data/acme/settings?prefix=a`. The node never receives
 * it, and it works behind a proxy with any path prefix.
 */
export interface Route {
  /** Decoded names between the slashes */
  path: string[]
  query: URLSearchParams
}

/** Returns the link to a page. */
export function link (path: string[], query: Record<string, string | string[]> = {}): string {
  const entries = Object.entries(query).flatMap(([name, values]) => (
    [values].flat().filter((value) => value !== '').map((value) => [name, value])))
  // People read and share the address, and a query can contain slashes.
  const search = entries.length === 0 ? '' : `?${new URLSearchParams(entries)}`.replaceAll('%2F', '/')
  return `#/${path.map(encodeURIComponent).join('/')}${search}`
}

/** Returns false if the console must stay on the current page. */
let mayLeave = (): boolean => true

/**
 * Keeps the console on the current page while `ask` returns false. `ask` is called when the address changes. Returns a
 * function that ends this.
 */
export function holdPage (ask: () => boolean): () => void {
  mayLeave = ask
  return () => { mayLeave = () => true }
}

/** Asks the user if closing the page or a dialog would discard an edited text. */
export function mayLeavePage (): boolean {
  return mayLeave()
}

export function useRoute (): Route {
  const [route, setRoute] = useState(readRoute)
  // A normal effect waits for the first frame, and would miss an earlier change.
  useLayoutEffect(() => {
    let page = location.href
    const update = (): void => {
      // The browser has already changed the address.
      if (!mayLeave()) return history.pushState(null, '', page)
      page = location.href
      setRoute(readRoute())
    }
    addEventListener('hashchange', update)
    return () => removeEventListener('hashchange', update)
  }, [])
  return route
}

function readRoute (): Route {
  const [path = '', query = ''] = location.hash.slice(2).split('?', 2)
  return { path: path === '' ? [] : path.split('/').map(decode), query: new URLSearchParams(query) }
}

/** A person can type an invalid address. */
function decode (name: string): string {
  try {
    return decodeURIComponent(name)
  } catch {
    return name
  }
}
