import { chmodSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test, type Test } from 'tap'
import { seal } from '../../model/sealed/cipher.ts'
import { Site } from '../delivery/setup.ts'
import { matches } from '../support/matches.ts'
import { filesWith, newRecipient } from './keys.ts'

const billing = newRecipient('billing')
const config = 'acme/production/config'

async function sealed (secret: string, key = 'DB_PASSWORD', recipient = billing): Promise<unknown> {
  return JSON.parse(await seal(JSON.stringify(secret), { collection: 'config', key }, [recipient]))
}

async function start (t: Test): Promise<{ site: Site, unseal: string[], cache: string, revision: number }> {
  const site = await Site.start(t)
  const keyFile = join(site.folder, 'billing.key')
  writeFileSync(keyFile, JSON.stringify(billing.privateKey))
  const revision = await site.write({ DB_PASSWORD: await sealed('hunter2') }, 'acme')
  return { site, unseal: ['--unseal', keyFile], cache: join(site.folder, '.cache'), revision }
}

test('runs a program with opened values, and stores only sealed ones', async (t) => {
  const { site, unseal, cache, revision } = await start(t)
  const program = ['--', 'sh', '-c', 'echo "$DB_PASSWORD"; [ "$DB_PASSWORD" != hunter-bad ] && exec sleep 600']
  const running = site.start(['run', config, ...unseal, '--start-time', '1s', ...program])
  await site.settled(revision)

  const again = await site.write({ DB_PASSWORD: await sealed('hunter2') })
  t.equal((await site.settled(again)).revision, again, 'confirms the same secret without a restart')
  const moved = await site.write({ BANNER: await sealed('hunter2') })
  t.match((await site.settled(moved)).rejected?.reason, /"BANNER": its value was sealed for the key "DB_PASSWORD"/)
  t.equal(running.output.stdout, 'hunter2\n')

  await site.settled(await site.write({ BANNER: undefined, DB_PASSWORD: await sealed('hunter-bad') }))
  t.equal(await running.waitForOutput(/bad\nhunter2\n/), 'hunter2\nhunter-bad\nhunter2\n', 'returns to the last good secret')
  t.notMatch(JSON.stringify(await site.consumers()), /hunter/)
  running.child.kill('SIGTERM')
  await running.ended
  t.match(filesWith(cache, '$sealed').join(), /run-/)
  t.strictSame(filesWith(cache, 'hunter'), [])

  const once = ['run', config, '--once', '--', 'sh', '-c', 'echo "$DB_PASSWORD"']
  matches(t, await site.run(once), { stdout: /^\{"\$sealed":/, stderr: /is sealed.*add --unseal/ })
  await site.node.app.close()
  t.equal((await site.run(once.toSpliced(2, 0, ...unseal))).stdout, 'hunter-bad\n', 'opens the copy during an outage')
})

test('syncs opened values to private files, and reports nothing of them', async (t) => {
  const { site, unseal, cache, revision } = await start(t)
  const [path, folder] = [join(site.folder, 'app.env'), join(site.folder, 'secrets')]
  const running = site.start(['sync', config, path, ...unseal, '--check', `! grep bad ${path}`])
  await site.settled(revision)
  t.equal(statSync(path).mode & 0o777, 0o600)
  await site.run(['sync', config, folder, ...unseal, '--once'])
  t.strictSame([readFileSync(join(folder, 'DB_PASSWORD'), 'utf8'), statSync(join(folder, 'DB_PASSWORD')).mode & 0o777], ['hunter2', 0o600])

  chmodSync(path, 0o644)
  const reasonFor = async (value: unknown): Promise<string | undefined> => (
    (await site.settled(await site.write({ DB_PASSWORD: value }))).rejected?.reason)
  t.equal(await reasonFor(await sealed('hunter-bad')), '--check failed (exit code 1)')
  t.match(await reasonFor(await sealed('hunter\\')), /^the values do not fit the format/)
  t.match(await reasonFor(await sealed('hunter3', 'DB_PASSWORD', newRecipient('other'))), /sealed for other, but not for this private key/)
  t.equal(readFileSync(path, 'utf8'), 'DB_PASSWORD=hunter2\n')
  t.match(running.output.stderr, /lets every user read it.*hunter-bad.*ends with a backslash/s)
  t.strictSame(filesWith(cache, 'hunter'), [])
})
