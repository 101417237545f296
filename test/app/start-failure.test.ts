import { test } from 'tap'
import { explainStartFailure, ofPeers } from '../../app/start-failure.ts'
import { loadConfig } from '../../app/config-loader.ts'
import { matches } from '../support/matches.ts'

const config = loadConfig({ CHANGEWELL_PORT: '80', CHANGEWELL_HOST: 'db.example', CHANGEWELL_DATA_DIR: '/data' })

test('explains each expected failure and its solution in one line', async (t) => {
  const cases: Array<[error: object, words: RegExp]> = [
    [{ code: 'EADDRINUSE', syscall: 'listen' }, /db\.example:80 is already in use.*CHANGEWELL_PORT/],
    [{ code: 'EACCES', syscall: 'listen' }, /no permission to listen on db\.example:80.*CHANGEWELL_PORT/],
    [{ code: 'EADDRNOTAVAIL', syscall: 'listen' }, /db\.example is not an address.*CHANGEWELL_HOST/],
    [{ code: 'ENOTFOUND', syscall: 'getaddrinfo' }, /db\.example is not an address.*CHANGEWELL_HOST/],
    [{ code: 'EACCES', syscall: 'mkdir' }, /cannot use the data directory \/data, because user \d+ has no permission for \/\. .*CHANGEWELL_DATA_DIR/],
    [{ code: 'EROFS', syscall: 'open' }, /the data directory \/data is on a read-only file system.*CHANGEWELL_DATA_DIR/],
    [{ code: 'ENOSPC', syscall: 'write' }, /no disk space left for \/data/],
    [{ code: 'DATA_DIR_LOCKED', message: 'The disk is full. Free some space.' }, /^The disk is full\. Free some space\.$/],
    [{ code: 'NATIVE_MODULE', message: 'libatomic is missing.' }, /libatomic/],
  ]
  for (const [error, words] of cases) {
    const explanation = explainStartFailure(Object.assign(new Error('a message'), error), config)
    matches(t, explanation, words)
    t.match(explanation ?? '', /^.+$/, 'one line')
  }
})

test('returns different errors for the peer port and the API port', async (t) => {
  const both = loadConfig({ CHANGEWELL_HOST: 'db.example', CHANGEWELL_PEER_HOST: '1.2.3.4', CHANGEWELL_PORT: '0', CHANGEWELL_PEER_PORT: '0' })
  const failure = (): Error => Object.assign(new Error('a message'), { code: 'EADDRNOTAVAIL', syscall: 'listen' })
  const marked = await Promise.reject(failure()).catch(ofPeers).catch((error: unknown) => error)
  t.match(explainStartFailure(marked, both), /^1\.2\.3\.4 is not an address of this machine\. Set CHANGEWELL_PEER_HOST/)
  t.match(explainStartFailure(failure(), both), /^db\.example is not an address of this machine\. Set CHANGEWELL_HOST/)
})

test('does not explain unexpected errors', async (t) => {
  t.equal(explainStartFailure(new TypeError('x is not a function'), config), null)
  const outside = Object.assign(new Error('a message'), { code: 'EACCES', syscall: 'open', path: '/elsewhere/module.js' })
  t.equal(explainStartFailure(outside, config), null)
})
