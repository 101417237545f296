import t from 'tap'
import { commandsOf } from '../app/command.ts'
import { startDemo } from '../app/demo.ts'
import { matches } from '../support/matches.ts'
import { waitFor } from '../support/wait-for.ts'
import { addConsole, openPage } from './page.ts'

await addConsole()

t.test('takes back the typos that the demo suggests, and delivers the good value', async (t) => {
  const demo = startDemo(t)
  const instructions = await demo.waitForOutput(/Ctrl-C.*\n\n/)
  const [, url = '', path] = /Open (\S+)\/#\/(\S+)/.exec(instructions)!
  const [, typo = '', good = ''] = /the typo (\S+)\..*Then try the time zone (\S+),/s.exec(instructions)!
  const page = await openPage(t, url, path)
  const click = (name: string): Promise<void> => page.getByRole('button', { name, exact: true }).click()
  const story = (): string => demo.output.stdout.slice(instructions.length)
  const changewell = commandsOf(t, { url })

  async function startRollout (value: string): Promise<void> {
    await click('Edit')
    await page.locator('textarea').fill(value)
    await click('Preview')
    await click('Start rollout')
  }

  t.match(instructions, /Select Edit.*Select Preview and Start rollout/s)
  await startRollout(typo)
  const isBack = (): boolean => story().includes('takes the change back') && /crashes.*time zone UTC/s.test(story())
  await waitFor(isBack, 'the return', 60)
  t.match(story(), /1 has started.*"UTC" → "Europe\/Berln".*-\d +crashes: RangeError.*1 takes the change back/s)
  t.equal((await changewell('get', 'example/production/env', 'TIME_ZONE')).stdout, '"UTC"\n')
  const decision = page.getByRole('region', { name: 'Decision' })
  await decision.getByText('1 of 6 instances had the change').waitFor()
  const account = await decision.innerText()
  t.match(account, /^Caught before it was stored/)
  t.match(account, /-\d in example\/production\S* (rejected|crashed with) the change.*RangeError/s)

  const [, currencyPage = '', currency = ''] = /crashes nothing.*Open (\S+).*Replace EUR with (\S+)/s.exec(instructions)!
  await page.goto(currencyPage)
  await startRollout(currency)
  await waitFor(() => /2 takes the change back.*currency EUR\n/s.test(story()), 'the second return', 90)
  const second = story().slice(story().indexOf('2 has started'))
  t.match(second, /with status 500.*2 takes the change back\n.*is not ready: status 500.*Invalid currency code/s)
  t.notMatch(second, 'crashes')
  t.equal((await changewell('get', 'example/production/env', 'CURRENCY')).stdout, '"EUR"\n')
  await decision.getByRole('status').getByText(/was not ready with the change\.status 500/).waitFor()

  const [, localePage = '', locale = ''] = /the probe:.*Open (\S+).*en-US with (\S+)\./s.exec(instructions)!
  await page.goto(localePage)
  await startRollout(locale)
  await waitFor(() => /3 takes the change back.*currency EUR\n/s.test(story()), 'the third return', 300)
  const third = story().slice(story().indexOf('3 has started'))
  t.match(third, /3 is paused.*3 takes the change back\n.*checkout in .* (\d+) of \1 requests failed/s)
  t.notMatch(third, /crashes|not ready/)
  t.equal((await changewell('get', 'example/production/checkout/env', 'LOCALE')).stdout, '"en-US"\n')
  await decision.getByText(/requests failed \(100 %\)\. Without it, 0 of/).waitFor()
  await page.close()

  matches(t, await changewell('put', 'example/production/env', 'TIME_ZONE', '--text', good, '--wait', '60s'), { code: 0 })
  await waitFor(() => new Set(story().match(/\S+(?= +runs in the time zone Europe\/Berlin)/g)).size === 6, 'all instances')
  t.comment(demo.output.stdout)

  demo.child.kill('SIGINT')
  matches(t, await demo.ended, { code: 0, stderr: '' })
  await demo.checkNothingIsLeft()
})
