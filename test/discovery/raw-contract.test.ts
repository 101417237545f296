import { test } from 'tap'
import { discoveryContract } from '../../discovery/contract.ts'
import openRaw from '../../discovery/raw.ts'
import { KnownNames, quiet } from './names.ts'

discoveryContract({ test: (name, body) => test(name, (t) => t.resolves(body)) }, {
  name: 'raw',
  knowsIds: false,
  watches: false,
  async createEnvironment () {
    const names = new KnownNames()
    names.hosts.set('first.test', ['192.0.2.1'])
    return {
      // The first node creates the cluster. The other nodes join this cluster.
      open: (node) => openRaw({ settings: { join: node === 0 ? '' : 'first.test:9001' }, logger: quiet }, names),
      async disconnect () { names.failure = 'EAI_AGAIN' },
      async reconnect () { names.failure = null },
      async close () {},
    }
  },
})
