import type { FunctionComponent } from 'preact'
import { useLoaded } from '../api/load.ts'
import { Notice } from './notice.tsx'

/** Returns a component whose code is loaded when it first appears. */
export function lazy<Props extends object> (load: () => Promise<FunctionComponent<Props>>): FunctionComponent<Props> {
  return function Lazy (props) {
    const { value: Component, error } = useLoaded(load, [])
    if (error !== undefined) return <Notice>The node did not send the code of this page. Reload the page.</Notice>
    return Component === undefined ? null : <Component {...props} />
  }
}
