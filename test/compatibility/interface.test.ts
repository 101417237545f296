import { readFileSync } from 'node:fs'
import { test } from 'tap'
import { envOf } from '../extensions/support.ts'
import { useInterface } from './interface-0.6.0.ts'

test('runs a program that was written for the plugins of 0.6.0', async (t) => {
  t.strictSame(await useInterface(envOf(t, { GREETING: 'hello' })), {
    plugin: ['plugin:recorded', 'hello', 'function'],
    write: ['plugin:recorded', ['tck0'], 0, [undefined, undefined]],
    change: ['3', 'Z', 'plugin:recorded', 'put', 't', 'c', 'k', 'a', 'm', '1'],
    route: [null, 'WRITE_REJECTED', 422],
    peerHost: '127.0.0.1',
  })
})

test('exports only recorded names', async (t) => {
  const { exports } = JSON.parse(readFileSync('package.json', 'utf8'))
  const namesOf = (entry: string) => (
    readFileSync(exports[entry].replace('dist/', '').replace(/js$/, 'ts'), 'utf8').match(/(?<=^export (async )?(?!async)\w+ )\w+/gm)!.sort())
  t.strictSame(namesOf('./plugin'), ['Caller', 'Change', 'Changewell', 'Operation', 'Plugin', 'Write'])
  t.strictSame(namesOf('./server'), ['NodeOptions', 'RunningNode', 'startNode'])
})
