import { execFile } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import t, { test } from 'tap'
import { tokenOf } from '../auth/files.ts'
import { startJwtNode } from '../auth/jwt/node.ts'
import { stepsOf } from '../auth/jwt/steps.ts'
import { program } from '../support/build.ts'
import { startIssuer } from '../support/issuer.ts'
import { matches } from '../support/matches.ts'
import { ann, clientSecret, MockProvider, type Baselines } from '../support/mock-provider.ts'
import { tempDir } from '../support/temp-dir.ts'
import { blocksOf } from './code.ts'

const { node, whoami } = await startJwtNode(t)
const recipes = await blocksOf('docs/operating/single-sign-on.md', 'sh')
const directory = tempDir(t)
writeFileSync(join(directory, 'client-secret'), clientSecret)

/** Runs the recipe for an issuer, with another URL. */
async function follow (name: string, url: string): Promise<void> {
  const recipe = recipes.find((block) => block.includes(`issuers set ${name} `))!.replace(/https:\S+/g, url)
  const script = `set -e; changewell () { "${process.execPath}" "${program()}" "$@"; }\n${recipe}`
  const env = { PATH: process.env.PATH, CHANGEWELL_URL: node.url, CHANGEWELL_TOKEN: tokenOf('root'), client_id: 'changewell' }
  await promisify(execFile)('sh', ['-c', script], { cwd: directory, env })
}

const { groups, ...address } = ann
const withoutOffline = { scopes_supported: ['openid', 'profile', 'email'] }

const providers: Record<string, Baselines> = {
  entra: {
    metadata: { cloud_instance_name: 'microsoftonline.com', revocation_endpoint: undefined },
    hasPublicDevices: true,
    isOffline: (query) => !query.has('prompt'),
    claims: () => ({ oid: '4f0c', email: ann.email, roles: groups }),
  },
  okta: {
    secretPlace: 'header',
    claims: () => ({ email: ann.email }),
    userinfo: ann,
  },
  google: {
    metadata: withoutOffline,
    pageField: 'verification_url',
    pendingStatus: 428,
    isOffline: (query) => query.get('access_type') === 'offline',
    claims: () => ({ ...address, hd: 'example.com' }),
  },
  keycloak: { needsDevicePkce: true },
  dex: {
    metadata: { revocation_endpoint: undefined },
    pendingStatus: 401,
    claims: (scopes) => scopes.includes('groups') ? ann : address,
  },
  gitlab: {
    metadata: { ...withoutOffline, device_authorization_endpoint: undefined },
    isOffline: () => true,
    claims: () => ({ ...address, groups_direct: ['acme'] }),
    userinfo: { ...address, groups: ['acme', 'acme/payments'] },
  },
}

for (const [name, habits] of Object.entries(providers)) {
  test(`people sign in and keep their rights with the recipe for ${name}`, async (t) => {
    const provider = await MockProvider.start(t, habits)
    await follow(name, provider.issuer.url)
    const { inBrowser, onDevice, renew } = stepsOf(node, name, provider)
    const sessions = [await inBrowser()]
    if (name === 'gitlab') matches(t, await onDevice(), { status: 422, body: { reason: /does not support the device flow/ } })
    else {
      provider.isPending = true
      t.equal((await onDevice()).status, 202)
      provider.isPending = false
      sessions.push(await onDevice())
    }
    for (const session of sessions) {
      for (const { body } of [session, await renew(session)]) matches(t, (await whoami(body.token)).body, { read: ['acme'] })
    }
  })
}

test('jobs get their rights with the recipes for GitHub Actions and GitLab', async (t) => {
  const [github, gitlab] = [await startIssuer(t), await startIssuer(t)]
  await follow('github', github.url)
  await follow('gitlab-ci', gitlab.url)
  const callers: Array<[Promise<string>, object]> = [
    [github.sign({ sub: 'repo:acme@17/shop@42:ref:refs/heads/main', repository_id: '42' }), { write: ['acme/staging'] }],
    [github.sign({ sub: 'repo:acme/shop:pull_request', repository_id: '42' }), { read: ['acme'], write: [] }],
    [github.sign({ sub: 'repo:acme@18/shop@43:ref:refs/heads/main', repository_id: '43' }), { code: 'FORBIDDEN' }],
    [gitlab.sign({ sub: 'project_path:acme/shop:ref_type:branch:ref:main', project_id: '42' }), { write: ['acme/staging'] }],
    [gitlab.sign({ sub: 'project_path:acme/shop:ref_type:branch:ref:fix', project_id: '42' }), { read: ['acme'], write: [] }],
  ]
  for (const [token, wanted] of callers) matches(t, (await whoami(await token)).body, wanted)
})
