/* The requests of a rollout in the output of commands, and in the chat. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { commandsOf, start } from '../app/command.ts'
import { runInTerminal } from '../app/terminal.ts'
import { containing, matches } from '../support/matches.ts'
import { startNode } from '../support/node.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'
import { startCounting } from './counting-program.ts'
import { Fleet } from './fleet.ts'

t.jobs = 4

const node = await startNode(t)
const { url } = node
await waitFor(() => node.app.database.clusterVersion >= 6, 'cluster version 6')

/** With `MODE` 1, the program `web` refuses half of its requests. `mail` has no traffic. */
async function company (t: Test) {
  const { tenant } = await Fleet.create(t, node, [])
  const changewell = commandsOf(t, node)
  await startCounting(t, { url, tenant, name: 'web', instances: 2, traffic: (mode) => ({ total: 20, refused: mode === 1 ? 10 : 0 }) })
  await startCounting(t, { url, tenant, name: 'mail', instances: 2, traffic: () => ({}) })
  await changewell('protect', tenant, '--stages', '5%:1s')
  await waitFor(async () => {
    const { consumers } = JSON.parse((await changewell('consumers', tenant, '--json')).stdout)
    return consumers.filter(({ requests }: any) => requests?.total > 0).length === 2
  }, 'the counters', 60)
  const position = join(tempDir(t), 'position')
  const chat = start(t, ['watch', tenant, '--brief', '--position', position], { CHANGEWELL_URL: url }).output
  await waitFor(() => existsSync(position), 'the chat')
  const chatSays = (pattern: RegExp) => t.resolves(waitFor(() => pattern.test(chat.stdout), String(pattern), 60))
  return { tenant, changewell, chatSays, put: ['put', `${tenant}/env`, 'MODE', '1', '--wait', '60s'] }
}

t.test('explains an abort with the figures, the program and a hint', async (t) => {
  const { tenant, changewell, chatSays, put } = await company(t)
  const { code, stdout, stderr } = await changewell(...put)
  t.strictSame([code, stdout], [4, ''])
  const [head, figures, ...rest] = stderr.slice(stderr.indexOf('changewell: rollout')).split('\n')
  t.match(head, /^changewell: rollout \d+ was aborted before the change was stored\.$/)
  t.match(figures, /^With the change, \d+ of \d+ requests were refused \(50 %\)\. Without it, 0 of [\d,]+ were\.$/)
  t.strictSame(rest, [
    `These are the requests of web in ${tenant}.`, 'If this effect is intended, repeat the change with --expect refused.', '',
  ])
  const shown = await changewell('rollouts', 'show', /\d+/.exec(head!)![0])
  t.match(shown.stdout, /^web in \S+ +\d+ requests: \d+ refused +[\d,]+ requests +refused$/m)
  await chatSays(/was aborted.*with the change, \d+ of \d+ requests were refused.*--expect refused/s)
  t.comment(stderr + shown.stdout)
})

t.test('explains the pause after an alarm on a terminal', async (t) => {
  const { put } = await company(t)
  const { output } = await runInTerminal(t, put, [], { CHANGEWELL_URL: url })
  t.match(output, /Paused after an alarm\.\s+With the change, .*\s+These are .* web.*\s+Only this/)
  t.comment(output)
})

t.test('warns a person who finishes a rollout during an alarm', async (t) => {
  const { tenant, changewell } = await company(t)
  const id = String(JSON.parse((await changewell('put', `${tenant}/env`, 'MODE', '1', '--json')).stdout).id)
  await waitFor(async () => (await node.get(`/rollouts/${id}`)).body.state === 'paused', 'the alarm', 120)
  const { code, stderr } = await changewell('rollouts', 'finish', id)
  t.equal(code, 0)
  t.match(stderr, /despite an alarm\. .* rollouts wait \d+\nWith the change, .* were refused/)
})

t.test('stores an expected effect, and says how many requests have tried it', async (t) => {
  const { tenant, chatSays, changewell, put } = await company(t)
  const { code, stdout, stderr } = await changewell(...put, '--expect', 'refused', '--json')
  t.equal(code, 0, stderr)
  const { id, requests } = JSON.parse(stdout)
  const { total } = requests.find(({ name }: any) => name === 'web').with
  t.ok(total > 0)
  const sentences = [`${total.toLocaleString('en')} requests have tried the change.`, `mail in ${tenant} had no traffic`]
  t.match(stderr, containing(sentences.join('\n')))
  matches(t, await changewell('rollouts', 'show', String(id)), { stdout: containing(sentences.join(' ')) })
  await chatSays(/Expected: more refused requests.*requests have tried the change\. mail in \S+ had no traffic/s)
  t.comment(stderr)
})
