import t from 'tap'
import { Adapter } from '../../clients/contract/adapter.ts'
import { languages } from '../../clients/contract/languages.ts'
import { production, put, startTeam } from './team.ts'

const { node, admin, bob, propose } = await startTeam(t)
const token = admin.authorization.replace('Bearer ', '')

for (const language of languages.filter(({ name }) => ['Node', 'Java'].includes(name))) {
  t.test(`${language.name}: names the proposal and the approver that have ended a lock`, { skip: language.missing }, async (t) => {
    const adapter = Adapter.start(t, language)
    const lock = { handle: 'lock', urls: [node.url], token, tenant: production, collection: 'env', name: language.name }
    const { key } = await adapter.call('lock', { ...lock, ttlSeconds: 600 })
    const id = await propose([put(key, 'taken')])
    t.equal((await node.post(`/proposals/${id}/approve`, {}, bob)).body.state, 'applied')
    await adapter.call('lost', lock)
    t.match(await adapter.call('lossMessage', lock), new RegExp(`overwritten by \\S*ann \\(proposal ${id}, approved by \\S*bob\\)\\.$`))
  })
}
