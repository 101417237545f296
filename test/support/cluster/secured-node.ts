import { waitFor } from '../wait-for.ts'
import { ClusterNode, type ApiResponse, type ClusterView } from './cluster.ts'

/** Sends requests as the administrator by default. */
export class SecuredNode extends ClusterNode {
  credentials: Record<string, string> = {}

  override call (method: string, path: string, body?: unknown, headers = {}): Promise<ApiResponse> {
    return super.call(method, path, body, { ...this.credentials, ...headers })
  }

  /** A node that has just started cannot check credentials before it hears from the leader. */
  override async view (): Promise<ClusterView> {
    await waitFor(async () => (await this.get('/cluster')).status !== 503, `${this.name} to check credentials`, 60)
    return await super.view()
  }
}
