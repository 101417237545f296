import { hostname } from 'node:os'
import { nodeName } from '../harness/layout.ts'

/** Outside the namespaces of the harness, the same commands and addresses could reach someone's real cluster. */
export function assertOnNode (): void {
  if (hostname() !== nodeName) throw new Error('This file runs only in its own cluster. Use "npm run test:kubelet -- FILE".')
}
