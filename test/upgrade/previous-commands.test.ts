import t from 'tap'
import { previousBuild } from '../prepare/releases.ts'
import { programIn } from '../support/release.ts'
import { checkLogin, compareOutput } from './commands.ts'

const { folder: release, missing: skip } = previousBuild
const old = programIn(release)
const from = 5

t.test('logs in with a password across the releases', { skip }, (t) => checkLogin(t, old))

t.test('prints the same output with the commands and the server of either release', { skip }, (t) => (
  compareOutput(t, old, from)))
