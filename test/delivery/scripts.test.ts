import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { containing, matches } from '../support/matches.ts'
import { project } from '../support/project.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'
import { production, Site } from './setup.ts'

const config = 'acme/production/config'
const site = await Site.start(t)
const file = join(site.folder, 'app.json')

for (const ending of ['--once', 'SIGTERM', 'SIGKILL'] as const) {
  t.test(`a service that a script of sync starts keeps printing after ${ending}`, async (t) => {
    const alive = join(site.folder, ending)
    const service = `while [ -e ${site.folder} ]; do echo serving; echo $$ > ${alive}; sleep 0.1; done`
    const revision = await site.write({ ending })
    const command = site.start(['sync', config, `${alive}.json`, '--exec', `sh -c '${service}' &`, ...ending === '--once' ? [ending] : []])
    if (ending !== '--once') {
      await site.settled(revision)
      command.child.kill(ending)
    }
    matches(t, await command.ended, { code: ending === '--once' ? 0 : null })
    // The first write after the end can still succeed.
    for (let round = 0; round < 4; round++) {
      rmSync(alive, { force: true })
      await waitFor(() => existsSync(alive) && readFileSync(alive, 'utf8') !== '', 'the service')
    }
  })
}

t.test('a script of sync can open /dev/stderr, and runs without a folder for temporary files', async (t) => {
  const words = ['sync', config, file, '--once', '--check']
  matches(t, await site.run([...words, 'echo wrong > /dev/stderr; exit 3']), { code: 1, stderr: containing('(exit code 3): wrong') })
  matches(t, await site.run([...words, 'echo wrong; exit 3'], { TMPDIR: '/no/such/folder' }), { code: 1, stderr: containing('(exit code 3): wrong') })
})

const pipes = [
  { owner: 'a script of sync', number: 1, words: ['sync', config, join(site.folder, 'stopped.json'), '--exec', 'sleep 600'] },
  { owner: 'a probe of run', number: 2, words: ['run', config, '--report-output', '--ready-exec', 'true', '--', 'sleep', '600'] },
]

for (const { owner, number, words } of pipes) {
  t.test(`SIGTERM leaves no temporary folder while the pipe for ${owner} is created`, async (t) => {
    const [programs, TMPDIR] = [tempDir(t), tempDir(t)]
    const calls = join(programs, 'calls')
    writeFileSync(join(programs, 'mkfifo'), `#!/bin/sh
      printf x >> ${calls}
      if [ $(wc -c < ${calls}) = ${number} ]; then kill -TERM $PPID; sleep 2; fi
      PATH=\${PATH#*:}
      exec mkfifo "$1"`, { mode: 0o755 })
    await site.run(words, { TMPDIR, PATH: `${programs}:${process.env.PATH}` })
    t.equal(readFileSync(calls, 'utf8').length, number, 'has got the signal')
    t.strictSame(readdirSync(TMPDIR), [])
  })
}

t.test('a script of watch can open /dev/stdin, and gets the exact change', async (t) => {
  const position = join(site.folder, 'position')
  const command = site.start(['watch', 'acme/production', '--exec', 'cat /dev/stdin', '--position', position])
  await waitFor(() => existsSync(position), 'the first position')
  const data = `$(date) \`date\` \\ $HOME\nEND\nÁÂÃĄ́ ${'€'.repeat(50_000)}`
  await site.write({ data })
  t.equal(JSON.parse(await command.waitForOutput(/\n/)).data, data)
  command.child.kill()
  await site.write({ data: undefined })
})

t.test('withholds the credentials only with --withhold-credentials', async (t) => {
  const settings = { CHANGEWELL_TOKEN: 'secret' }
  const program = ['--', 'sh', '-c', 'echo "$CHANGEWELL_TOKEN,$CHANGEWELL_URL"']
  matches(t, await site.run(['run', config, '--once', ...program], settings), { stdout: `secret,${site.node.url}\n` })
  for (const words of [['run', config], ['lock', config, 'job'], ['elect', config, 'leader']]) {
    matches(t, await site.run([...words, '--withhold-credentials', ...program], settings), { code: 0, stdout: `,${site.node.url}\n` })
  }
  const sync = ['sync', config, join(site.folder, 'withheld.json'), '--once', '--withhold-credentials', '--exec', program[3]!]
  matches(t, await site.run(sync, settings), { code: 0, stderr: `,${site.node.url}\n` })
})

t.test('the command for systemd runs a program without the credentials', async (t) => {
  await site.node.post(`${production}/collections`, { name: 'env' })
  await site.node.put(`${production}/collections/env/keys/PORT`, { data: 80 })
  const tokenFile = join(site.folder, 'token')
  writeFileSync(tokenFile, 'secret')
  const unit = readFileSync(join(project, 'deploy/delivery/app.service'), 'utf8')
  const words = /^ExecStart=changewell (.*)$/m.exec(unit)![1]!.replace(/\$\{CACHE_DIRECTORY\}/, site.folder).replace('/opt/app/server', 'env')
  const { stdout } = await site.run(words.split(' '), { CHANGEWELL_TOKEN_FILE: tokenFile })
  t.strictSame(stdout.match(/^(PORT|CHANGEWELL_TOKEN).*/gm), ['PORT=80'])
})
