import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { ConsumerList } from '../../model/consumer.ts'
import { start, type RunningCommand } from '../app/command.ts'
import { runInTerminal } from '../app/terminal.ts'
import { program } from '../support/build.ts'
import { freePort } from '../support/free-port.ts'
import { containing, matches } from '../support/matches.ts'
import { without } from '../support/requirements.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'
import { blocksOf } from './code.ts'

t.jobs = 2

const examples = (await blocksOf('README.md', '')).join('').split(/^\$ /m).slice(1).map((text) => {
  const [command = '', ...output] = text.trim().split('\n')
  return { command, output: output.join('\n') }
})
const [source = ''] = await blocksOf('README.md', 'js')

type Example = typeof examples[number]

/** `...` stands for any text. */
function patternOf (example: string): RegExp {
  return new RegExp(example.trim().split(/ ?\.\.\. ?/).map((part) => containing(part).source).join('.*'))
}

/** `run` confirms values after one second. */
const programs = {
  'at its start': source,
  'after its start': source.replace(/const clock = (.*)/, 'let clock = { format: String }\nsetTimeout(() => { clock = $1 }, 3000)'),
}

for (const [when, text] of Object.entries(programs)) {
  t.test(`the examples catch a value that crashes a program ${when}`, { skip: without('curl') }, async (t) => {
    const cwd = tempDir(t)
    const port = String(await freePort())
    writeFileSync(join(cwd, 'app.mjs'), `console.log(process.env.TIME_ZONE)\n${text.replace('8080', port)}`)
    writeFileSync(join(cwd, 'changewell'), `#!/bin/sh\nexec ${process.execPath} ${program()} "$@"\n`, { mode: 0o700 })
    const settings = { PATH: `${cwd}:${process.env.PATH}`, HOME: cwd, CHANGEWELL_PORT: '0', CHANGEWELL_PEER_PORT: '0' }
    const shell = (line: string, more = {}): RunningCommand => (
      start(t, [`exec ${line}`], { ...settings, ...more }, { program: ['sh', '-c'], cwd }))
    t.equal(examples.length, 7)
    const [create, put, feed] = examples as [Example, Example, Example]
    const [run, protect, typo, get] = examples.slice(3) as [Example, Example, Example, Example]

    const url = /"url":"([^"]+)"/.exec(await shell('changewell serve').waitForOutput(/node started.*\n/))![1]!
    const type = ({ command }: Example): RunningCommand => (
      shell(command.replace('localhost:9000', url).replace(':8080', `:${port}`), { CHANGEWELL_URL: url }))
    async function isCurrent (): Promise<boolean> {
      const { consumers } = await (await fetch(`${url}/tenants/shop/consumers`)).json() as ConsumerList
      return consumers.map(({ state, readiness }) => `${state} ${readiness?.state}`).join() === 'current ready'
    }
    matches(t, await type(create).ended, { code: 0 })
    matches(t, await type(put).ended, { code: 0 })
    matches(t, await type(feed).waitForOutput(/\n/), patternOf(feed.output))

    const service = type(run)
    await waitFor(isCurrent, 'the program')
    matches(t, await type(protect).ended, { code: 0 })
    const args = typo.command.split(' ').slice(1)
    const { code, output } = await runInTerminal(t, args, [], { ...settings, CHANGEWELL_URL: url })
    const afterStart = typo.output.replace('rejected', 'crashed with').replace(' with the new values', '')
    const expected = patternOf(text === source ? typo.output : afterStart)
    matches(t, { code, output: output.replaceAll('\r', '') }, { code: 4, output: expected })
    matches(t, await type(get).ended, { code: 0, stdout: `${get.output}\n` })
    await service.waitForOutput(/Berln\nUTC\n$/)
    await waitFor(isCurrent, 'the program with the good value')

    t.equal(service.child.exitCode, null, 'the program still runs')
    service.child.kill('SIGTERM')
    matches(t, await service.ended, { code: null, stdout: /^UTC\n(Europe\/Berln\n)+UTC\n$/ })
  })
}
