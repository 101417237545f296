import { createSocket } from 'node:dgram'
import { lookup } from 'node:dns/promises'
import { once } from 'node:events'
import { access, constants, readdir } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import type { FastifyInstance } from 'fastify'
import { isModulePath } from '../../../../lib/user-module.ts'
import type { Risk } from '../../../../model/risk.ts'
import { AuthFiles } from '../../../auth/files/auth-files.ts'
import { PodIssuer } from '../../../auth/jwt/pod-issuer.ts'
import { assertVersionAllowed, readIfPresent } from '../../../raft/data-directory.ts'
import { readJoinRecord } from '../../../raft/membership/join.ts'
import { Tls } from '../../../tls/index.ts'

/** A file can have a fault in each line. */
const reasonLengthMax = 1000

/** These errors say nothing about the next process. */
const transientError = /\b(EMFILE|ENFILE|EAI_AGAIN)\b/

const fixFirst = 'Fix this before you restart the node. Then check again: changewell status'
const saveData = 'Do not restart the node. Save its data first: changewell backup FILE. ' +
  'Then repair the directory, replace the node, or restore the backup.'

/** Repeats the steps of a start that depend on this machine, without changing the node. */
export async function startRisks (app: FastifyInstance): Promise<Risk[]> {
  const { config, database } = app
  const silent = app.log.child({}, { level: 'silent' })
  const risks = await Promise.all([
    attempt(() => assertDataKept(app), saveData),
    attempt(async () => await (await Tls.open(config, silent)).close()),
    attempt(async () => {
      const files = new AuthFiles(config, silent, () => {})
      await files.open(config.clientCa !== '')
      await files.close()
    }),
    attempt(async () => {
      // Opening reads the files, and does not call the API server.
      if (config.authServiceAccounts) await PodIssuer.open('', config.kubernetesServiceAccountDir)
    }),
    attempt(async () => {
      if (isModulePath(config.discovery)) await access(config.discovery, constants.R_OK)
    }),
    ...app.extensions.plugins.map(({ file }) => attempt(async () => {
      if (file !== undefined) await access(file, constants.R_OK)
    })),
    attempt(() => readJoinRecord(config.dataDir)),
    attempt(async () => assertVersionAllowed(database.clusterVersion, config.clusterVersionMax)),
    attempt(async () => {
      await assertOwnHost('CHANGEWELL_HOST', config.host)
      await assertOwnHost('CHANGEWELL_PEER_HOST', config.peerHost)
      if (config.httpPort !== null) await assertOwnHost('CHANGEWELL_HTTP_HOST', config.httpHost)
    }),
  ])
  return risks.flat()
}

async function attempt (step: () => Promise<unknown>, solution = fixFirst): Promise<Risk[]> {
  try {
    await step()
    return []
  } catch (error) {
    const { message } = error as Error
    if (transientError.test(message)) return []
    const reason = message.slice(0, reasonLengthMax).replace(/\n\s*/g, ' ').replace(/\.$/, '')
    return [{ problem: `A restart would fail: ${reason}.`, solution }]
  }
}

/** A node keeps writing to open files that were deleted, or hidden by a mount. */
async function assertDataKept ({ config, database, raft }: FastifyInstance): Promise<void> {
  // A snapshot is replacing the files.
  if (database.isIncomplete) return
  const directory = resolve(config.dataDir)
  for (const name of ['.', 'db', 'db/CURRENT', 'log']) {
    const path = join(directory, name)
    await access(path, constants.R_OK | constants.W_OK).catch(({ code }: NodeJS.ErrnoException) => {
      throw new Error(`${path} ${code === 'ENOENT' ? 'is missing' : `is not writable (${code})`}`)
    })
  }
  if (await readIfPresent(join(directory, 'node-id')) !== raft.nodeId) {
    throw new Error(`${join(directory, 'node-id')} does not contain the node's id, ${raft.nodeId}`)
  }
  const names = await readdir(join(directory, 'log'))
  if (!names.some((name) => name.endsWith('.log'))) {
    throw new Error(`${join(directory, 'log')} contains no Raft log`)
  }
}

/** Binds a socket, because the list of interfaces lacks some addresses that a node can use. */
async function assertOwnHost (setting: string, host: string): Promise<void> {
  try {
    const { address, family } = await lookup(host)
    const socket = createSocket(family === 6 ? 'udp6' : 'udp4')
    await once(socket.bind(0, address), 'listening').finally(() => socket.close())
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    if (code !== 'EADDRNOTAVAIL' && code !== 'ENOTFOUND') return
    throw new Error(`${setting} is ${host}, which is no longer an address of this machine`)
  }
}
