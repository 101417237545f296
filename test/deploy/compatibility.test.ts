import { cpSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { test, type Test } from 'tap'
import { chartDir, kustomize, manifestsDir, template, type KubernetesObject } from './objects.ts'
import { checkOut, releases, withoutReleases } from './releases.ts'
import { without } from '../support/requirements.ts'

const skip = without('helm', 'kubectl') || withoutReleases

for (const release of releases) {
  test(`the values files of ${release} give the same objects, also when they are reused`, { skip }, async (t) => {
    const directory = checkOut(t, release)
    const old = join(directory, 'deploy/helm/changewell')
    // `helm upgrade --reuse-values` replaces the defaults of the new chart with the values of the installed release.
    const reusing = join(directory, 'reusing')
    cpSync(chartDir, reusing, { recursive: true })
    cpSync(join(old, 'values.yaml'), join(reusing, 'values.yaml'))
    // The chart of fb3517e7 needs the name of the Secret.
    const secret = release === 'fb3517e7' ? ['--set', 'tls.peers.secretName=own'] : []
    for (const args of [
      ['changewell', '--values', join(old, 'values.yaml'), ...secret],
      ['green', '--values', join(directory, 'test/kubernetes/chart/everything.values')],
      ['123', '--values', join(directory, 'test/kubernetes/chart/awkward.values')],
    ]) {
      const before = template(args, old)
      assertCompatible(t, template(args), before)
      assertCompatible(t, template(args, reusing), before)
    }
    const backup = ['changewell', '--set', 'backup.enabled=true,backup.storage.className=slow']
    t.strictSame(template(backup, reusing), template(backup), 'an upgrade that reuses values can enable backups')
    const login = ['changewell', '--set', 'auth.serviceAccounts.enabled=true']
    t.strictSame(template(login, reusing), template(login), 'it can also let pods log in')
  })

  test(`the kustomizations of ${release} give the same objects`, { skip }, async (t) => {
    const directory = checkOut(t, release)
    const base = join(directory, 'deploy/kubernetes')
    const paths = [base, ...['everything', 'insecure-peers'].map((name) => join(directory, 'test/kubernetes/kustomize', name))]
    const before = paths.map(kustomize)
    rmSync(base, { recursive: true })
    cpSync(manifestsDir, base, { recursive: true })
    for (const [index, path] of paths.entries()) assertCompatible(t, kustomize(path), before[index]!)
  })
}

/** Compares all fields. Only the version, new alerts, the binding Job and the listed fields of pods may differ. */
function assertCompatible (t: Test, objects: KubernetesObject[], before: KubernetesObject[]): void {
  const released = JSON.stringify(before)
  const isNewAlert = ({ alert }: { alert?: string }): boolean => alert !== undefined && !released.includes(`"alert":"${alert}"`)
  const withoutNewAlerts = (name: string, value: any): unknown => name === 'rules' ? value.filter((rule: object) => !isNewAlert(rule)) : value
  const normalize = (list: KubernetesObject[]): string => JSON.stringify(list, withoutNewAlerts)
    .replace(/(changewell[:-]|version":")\d+\.\d+\.\d+/g, '$1')
    .replaceAll('"httpHeaders":[{"name":"Changewell-Fallback","value":"true"}],', '')
  const isBindingJob = ({ kind, metadata }: KubernetesObject): boolean => kind === 'Job' && metadata.name.includes('-backup-bind-')
  const expected = normalize(before)
    .replace(/(_HOST","value":)"0\.0\.0\.0"/g, '$1"::"')
    .replace(/("fsGroupChangePolicy":)"OnRootMismatch"/g, '$1"Always"')
  const compared = before.some(isBindingJob) ? objects : objects.filter((object) => !isBindingJob(object))
  t.strictSame(JSON.parse(normalize(compared)), JSON.parse(expected))
}
