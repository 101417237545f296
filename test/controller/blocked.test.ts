/* Trials for a source whose committed values the controller cannot write. */
import t from 'tap'
import { matches } from '../support/matches.ts'
import { disown, own, Scene, statuses, type Values } from './scene.ts'

const good = { ZONE: 'UTC' }

function edit ({ source }: Scene): void {
  source.data.ZONE = 'EST'
  disown(source, 'ZONE')
  own(source, 'kubectl-edit', ['ZONE'])
}

function refuse (scene: Scene, status: number): void {
  scene.committed = { ...good, 'a b': '1' }
  scene.refusalOf = ({ body }: any) => body.data?.['a b'] === undefined ? undefined : { status, message: 'invalid key' }
}

function reportFor (scene: Scene, tried: Values): any {
  scene.tried = tried
  scene.settle()
  if (scene.extraPod !== undefined) scene.extraPod.status = statuses.ready
  return scene.report('spare')
}

function blockedBy (reason: RegExp): object {
  return { readiness: { reason, blocked: true }, confirms: undefined, rejection: undefined }
}

const faults: Record<string, { cause: (scene: Scene) => void, reason: RegExp, repair?: Values }> = {
  'an edited key': { cause: edit, reason: /^kubectl-edit also sets ZONE.*delete them/, repair: { ZONE: 'EST' } },
  'an immutable object': { cause: ({ source }) => { source.immutable = true }, reason: /is immutable/ },
  'a dangerous key': { cause: (scene) => { scene.committed = { ...good, PATH: '/' } }, reason: /"PATH" could take over/, repair: good },
  'a sealed key': { cause: (scene) => { scene.committed = { ZONE: { sealed: 'UTC' } } }, reason: /would lose/, repair: good },
  'a refused key': { cause: (scene) => refuse(scene, 422), reason: /invalid key/, repair: good },
  'a forbidden write': { cause: (scene) => refuse(scene, 403), reason: /invalid key/, repair: good },
}

for (const [name, { cause, reason, repair }] of Object.entries(faults)) {
  t.test(`blocks only a trial that neither repairs nor adds a fault: ${name}`, async (t) => {
    const scene = Scene.managed()
    cause(scene)
    t.equal(scene.report('spare').readiness.state, 'ready', 'the spare can get a trial')
    matches(t, reportFor(scene, { ...scene.committed, MODE: 'new' }), blockedBy(reason))
    t.strictSame(scene.trialObjects, [])
    t.match(reportFor(scene, { ...scene.committed, LD_PRELOAD: 'x' }).rejection, /"LD_PRELOAD" could take over/)
    if (repair === undefined) return
    t.equal(reportFor(scene, repair).confirms, true)
    t.strictSame(scene.trialObjects[0].data, repair)
  })
}

t.test('continues a trial when the edit is taken back', async (t) => {
  const scene = Scene.managed()
  edit(scene)
  matches(t, reportFor(scene, { ZONE: 'CET' }), blockedBy(/also sets ZONE/))
  delete scene.source.data.ZONE
  disown(scene.source, 'ZONE')
  t.equal(reportFor(scene, { ZONE: 'CET' }).confirms, true)
  t.strictSame(scene.source.data, good)
})

t.test('blocks a trial that repairs one of two faults, or keeps a refused key', async (t) => {
  const scene = Scene.managed()
  scene.committed = { PATH: '/', LD_PRELOAD: 'x' }
  matches(t, reportFor(scene, { LD_PRELOAD: 'x' }), blockedBy(/"LD_PRELOAD"/))
  refuse(scene, 422)
  matches(t, reportFor(scene, { ...good, 'a b': '2' }), blockedBy(/invalid key/))
})

t.test('tries the deletion of another key if the values are too large', async (t) => {
  const large = 'x'.repeat(600_000)
  const scene = Scene.managed({ OLD: large })
  scene.committed = { OLD: large, NEW: large }
  scene.refusalOf = ({ verb }) => verb === 'patch' ? { status: 422, message: 'too long' } : undefined
  t.equal(reportFor(scene, { NEW: large }).confirms, true)
})
