import assert from 'node:assert/strict'
import t from 'tap'
import fc, { holds } from '../support/fast-check.ts'
import { Scene, statuses, type Values } from './scene.ts'

const values = (prefix: string) => fc.dictionary(fc.constantFrom('A', 'B', 'C'), fc.constantFrom(`${prefix}1`, `${prefix}2`), { noNullPrototype: true })

const step = fc.oneof(
  fc.record({ commit: values('stored') }),
  fc.record({ trial: fc.option(values('tried'), { nil: undefined }) }),
  fc.record({ replace: fc.nat(2), status: fc.constantFrom(...Object.values(statuses)) }),
  // A container that restarts reads the ConfigMap again.
  fc.record({ restart: fc.nat(2) }),
  // Only one action of a plan succeeds, as before a crash.
  fc.record({ perform: fc.nat(3) }),
  fc.record({ perform: fc.nat(3) }),
  fc.record({ isAway: fc.boolean() })
)

t.test('stores no tried value, confirms only what the pods have, and ends clean', async (t) => {
  await holds(t, fc.property(fc.array(step, { minLength: 10, maxLength: 60 }), (steps: any[]) => {
    const scene = Scene.managed({ A: 'stored1' })
    /** The data with which each pod has started. Kubernetes replaces only pods of another template. */
    const started: Values[] = [0, 1, 2].map(() => ({ A: 'stored1' }))
    const hashesOf = ({ metadata }: any) => metadata.annotations?.['changewell.io/hashes']
    function replace (at: number, status: object): void {
      if (hashesOf(scene.find('Pod', `web-${at}`)) === hashesOf(scene.web.spec.template)) return
      scene.replacePod(scene.web, at, status)
      started[at] = { ...scene.source.data }
    }

    for (const each of steps) {
      if ('commit' in each) scene.committed = each.commit
      if ('trial' in each) scene.tried = each.trial
      if ('isAway' in each) scene.feedOf = () => each.isAway ? null : {}
      const { actions } = scene.plan()
      if ('replace' in each) replace(each.replace, each.status)
      if ('restart' in each) started[each.restart] = { ...scene.source.data }
      if ('perform' in each && actions.length > 0) scene.perform(actions[each.perform % actions.length]!)

      assert.doesNotMatch(JSON.stringify(scene.source.data), /tried/)
      assert(scene.trialObjects.filter(({ kind }) => kind === 'Pod').length <= 1)
      const report = scene.plan().consumers.find(({ role }) => role === 'workload')!.report
      if (report?.confirms) for (const data of started) assert.deepEqual(data, scene.committed)
    }

    scene.tried = undefined
    scene.feedOf = () => ({})
    scene.settle()
    for (const at of [0, 1, 2]) {
      replace(at, statuses.ready)
      scene.find('Pod', `web-${at}`).status = statuses.ready
    }
    assert.equal(scene.report('workload').confirms, true)
    assert.deepEqual([scene.source.data, ...started], Array(4).fill(scene.committed))
    assert.deepEqual(scene.trialObjects, [])
  }), { numRuns: 100 })
})
