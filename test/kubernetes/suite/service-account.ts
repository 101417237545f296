import type { Test } from 'tap'
import { startJwtNode } from '../../auth/jwt/node.ts'
import { matches } from '../../support/matches.ts'
import { expectCall, type KubeApiserver } from '../kube-apiserver.ts'
import { Namespace } from '../namespace.ts'

/** Pods log in with the tokens of their service accounts. */
export async function serviceAccountSuite (t: Test, server: KubeApiserver): Promise<void> {
  await t.test('accepts a service account token, with keys from the API server or with fixed keys', async (t) => {
    const namespace = await Namespace.create(t, server)
    const tokenFor = async (...audiences: string[]): Promise<string> => (
      await expectCall(server, 'POST', `${namespace.path('serviceaccounts', 'changewell')}/token`, { spec: { audiences } })).status.token
    const [token, apiToken] = [await tokenFor('changewell'), await tokenFor()]
    const { setIssuer, setRule, whoami } = await startJwtNode(t)
    await setRule(`claim:prod:kubernetes.io/namespace=${namespace.name}`, { read: ['acme'] })
    const issuer = { url: 'https://kubernetes.default.svc', audience: 'changewell' }
    const remote = { ...issuer, keysUrl: `https://127.0.0.1:${server.port}/openid/v1/jwks`, ca: String(server.certificate.cert) }
    await setIssuer('prod', remote)
    matches(t, (await whoami(token)).body, { code: 'ISSUER_UNAVAILABLE', reason: /returned status 401/ })
    const { keys } = await expectCall(server, 'GET', '/openid/v1/jwks')
    for (const settings of [{ ...remote, keysToken: apiToken }, { ...issuer, keys }]) {
      await setIssuer('prod', settings)
      matches(t, (await whoami(token)).body, { identity: `prod:system:serviceaccount:${namespace.name}:changewell`, read: ['acme'] })
      matches(t, await whoami(apiToken), { status: 401, body: { detail: /its audience .* is wrong/ } })
    }
  })
}
