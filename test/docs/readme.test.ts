import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { ConsumerList } from '../../model/consumer.ts'
import { start, type RunningCommand } from '../app/command.ts'
import { program } from '../support/build.ts'
import { containing, matches } from '../support/matches.ts'
import { without } from '../support/requirements.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'
import { blocksOf } from './code.ts'

t.jobs = 2

const commands = (await blocksOf('README.md', 'sh')).find((block) => block.includes('import .env'))!.trim().split('\n')
const [failure = '', feed = ''] = await blocksOf('README.md', '')

/** `...` stands for any text. */
function patternOf (example: string): RegExp {
  return new RegExp(example.trim().split(/ ?\.\.\. ?/).map((part) => containing(part).source).join('.*'))
}

/** The program uses its time zone only after this time. `run` confirms values after one second. */
const delaysMs = { 'at its start': 0, 'after its start': 3000 }

for (const [when, delayMs] of Object.entries(delaysMs)) {
  t.test(`six commands catch a value that crashes a program ${when}`, { skip: without('curl') }, async (t) => {
    const cwd = tempDir(t)
    writeFileSync(join(cwd, '.env'), '# Local settings\nTIME_ZONE=UTC\nexport USER_AGENT="my shop"\nWORKERS=4\n')
    writeFileSync(join(cwd, 'app.js'), `const timeZone = process.env.TIME_ZONE
      console.log(timeZone)
      setTimeout(() => new Date().toLocaleString('en', { timeZone }), ${delayMs})
      setInterval(() => {}, 1000)`)
    writeFileSync(join(cwd, 'changewell'), `#!/bin/sh\nexec ${process.execPath} ${program()} "$@"\n`, { mode: 0o700 })
    const settings = { PATH: `${cwd}:${process.env.PATH}`, HOME: cwd, CHANGEWELL_PORT: '0', CHANGEWELL_PEER_PORT: '0' }
    const shell = (line: string, more = {}): RunningCommand => (
      start(t, [`exec ${line}`], { ...settings, ...more }, { program: ['sh', '-c'], cwd }))
    t.equal(commands.length, 6)
    const [serve, load, run, protect, put, get] = commands as [string, string, string, string, string, string]

    const url = /"url":"([^"]+)"/.exec(await shell(serve).waitForOutput(/node started.*\n/))![1]!
    const type = (line: string): RunningCommand => shell(line, { CHANGEWELL_URL: url })
    async function isCurrent (): Promise<boolean> {
      const { consumers } = await (await fetch(`${url}/tenants/shop/consumers`)).json() as ConsumerList
      return consumers.map(({ state }) => state).join() === 'current'
    }
    matches(t, await type(load).ended, { code: 0, stderr: '' })
    const service = type(run)
    await waitFor(isCurrent, 'the program')
    matches(t, await type(protect).ended, { code: 0 })
    matches(t, await type(put).ended, { code: 4, stderr: patternOf(failure) })
    matches(t, await type(get).ended, { code: 0, stdout: '"UTC"\n' })
    await service.waitForOutput(/Berln\nUTC\n$/)
    await waitFor(isCurrent, 'the program with the good value')

    const [request = '', change = ''] = feed.slice('$ '.length).replace('localhost:9000', url).split('\n')
    matches(t, await type(request).waitForOutput(/\n/), patternOf(change))

    t.equal(service.child.exitCode, null, 'the program still runs')
    service.child.kill('SIGTERM')
    matches(t, await service.ended, { code: null, stdout: /^UTC\n(Europe\/Berln\n)+UTC\n$/ })
  })
}
