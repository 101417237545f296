import type { ChildProcess } from 'node:child_process'
import { Agent } from 'node:https'
import { setTimeout as sleep } from 'node:timers/promises'
import { sendRequest } from '../servers/bench-server.ts'
import type { Certificates } from '../servers/certificates.ts'

export interface RushSetup {
  dist: string
  folder: string
  /** The folder of `mutualTls`. */
  certs: string
  mutualTls: Certificates
  startReplicas: (flags: Record<string, string | number>) => Promise<ChildProcess>
}

export type Caller = Parameters<typeof sendRequest>[0]

const eventMsMax = 600_000

export function connected (caller: Caller): Caller {
  return { ...caller, agent: new Agent({ keepAlive: true }) }
}

export async function metric (caller: Caller, name: string): Promise<number> {
  const text = await sendRequest(caller, 'GET', '/metrics')
  return Number(new RegExp(`^changewell_${name}(?:{.*})? (\\d+)$`, 'm').exec(text)![1])
}

export async function until (expected: number, read: () => Promise<number>, intervalMs: number): Promise<void> {
  const deadline = performance.now() + eventMsMax
  for (let found = await read(); found !== expected; found = await read()) {
    if (performance.now() > deadline) throw new Error(`expected ${expected}, but found ${found}`)
    await sleep(intervalMs)
  }
}
