import type { MockProvider } from '../../support/mock-provider.ts'
import type { ApiResponse, TestNode } from '../../support/node.ts'

export interface Steps {
  /** Signs in like the console. */
  inBrowser: () => Promise<ApiResponse>
  /** Starts the device flow, and asks for the token once. */
  onDevice: () => Promise<ApiResponse>
  renew: (session: ApiResponse) => Promise<ApiResponse>
}

/** Returns the requests of a sign-in at the issuer `name`. */
export function stepsOf (node: TestNode, name: string, provider: MockProvider): Steps {
  const post = (step: string, body: object): Promise<ApiResponse> => node.post(`/auth/sso/${name}/${step}`, body)
  return {
    async inBrowser () {
      const { url, state, verifier } = (await post('authorize', { redirectUrl: `${node.url}/` })).body
      return post('token', { callbackUrl: provider.visit(url), state, verifier })
    },
    async onDevice () {
      const started = await post('device', {})
      return started.status === 200 ? post('token', { deviceCode: started.body.deviceCode }) : started
    },
    renew: ({ body: { refreshToken } }) => post('token', { refreshToken }),
  }
}
