/* Starts the worker if the node runs from its sources. A worker does not inherit the loader for TypeScript. */
import { register } from 'tsx/esm/api'

register()
await import('./worker.ts')
