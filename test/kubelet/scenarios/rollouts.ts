import { test, type Test } from 'tap'
import { until } from '../support/commands.ts'
import { restartsOf } from '../support/namespace.ts'
import { withRequests } from '../support/traffic.ts'
import { collection, Web, webUrl } from '../support/web.ts'

const web = await Web.install()
const { store } = web
// The stage outlasts the late faults of the program.
await store.changewell('protect', 'acme', '--stages', '5%:20s')

const exitCodes = { applied: 0, aborted: 4 }
let greeting = 'hello'

/** Starts a rollout, runs the action beside it, and checks its end. Afterwards, all pods must run with good values. */
async function assertRollout (
  t: Test, key: string, value: string, end: keyof typeof exitCodes, action?: () => Promise<unknown>
): Promise<void> {
  const put = await store.tryChangewell('put', '--text', collection, key, value)
  const id = /rollout (\d+)/i.exec(put.stdout + put.stderr)?.[1]
  if (id === undefined) throw new Error(`The write has started no rollout:\n${put.stdout}${put.stderr}`)
  await action?.()
  const { status, stdout, stderr } = await store.tryChangewell('rollouts', 'wait', id, '--timeout', '5m')
  t.comment(stdout + stderr)
  t.equal(status, exitCodes[end], `the rollout is ${end}`)
  if (key === 'GREETING') greeting = value
  await t.resolves(web.untilAllGreet(greeting), 'all pods run with good values')
}

const replacePods = () => web.kubectl('rollout', 'restart', 'deployment/web')

for (const fault of ['crash', 'late-crash', 'leak', 'unready', 'hang']) {
  test(`aborts the rollout of a bad value: ${fault}`, async (t) => {
    await assertRollout(t, 'FAULT', fault, 'aborted')
    // The kubelet doubles its pause after each crash of a pod, which would slow down the next case.
    for (const pod of await web.pods()) {
      if (restartsOf(pod) > 0) await web.kubectl('delete', 'pod', pod.metadata.name)
    }
    await web.untilAllGreet(greeting)
  })
}

test('aborts the rollout of a bad value while Kubernetes replaces the pods', async (t) => {
  await assertRollout(t, 'FAULT', 'late-crash', 'aborted', replacePods)
})

test('applies a good value while Kubernetes replaces the pods', async (t) => {
  await assertRollout(t, 'GREETING', 'replaced', 'applied', async () => {
    await podWith('replaced')
    await replacePods()
  })
})

test('applies a good value if a scale-down removes the pod that tries it', async (t) => {
  await assertRollout(t, 'GREETING', 'scaled', 'applied', async () => {
    const pod = await podWith('scaled')
    await web.kubectl('annotate', 'pod', pod, 'controller.kubernetes.io/pod-deletion-cost=-100')
    await web.scale(2)
    await web.kubectl('wait', `pod/${pod}`, '--for=delete', '--timeout=2m')
  })
})

test('fails no request to the Service while it rolls out a good value', async (t) => {
  await web.scale(3)
  await web.untilAllGreet(greeting)
  const { failures } = await withRequests(webUrl, () => assertRollout(t, 'GREETING', 'welcome', 'applied'))
  t.strictSame(failures, [])
})

/** Waits for the first pod that responds with this greeting, and returns its name. */
async function podWith (wanted: string): Promise<string> {
  let pod: string | undefined
  await until(async () => {
    pod = [...await web.greetings()].find(([, text]) => text === wanted)?.[0]
    return pod !== undefined
  }, `a pod to try the greeting "${wanted}"`)
  return pod!
}
