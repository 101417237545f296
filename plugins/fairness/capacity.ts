import type { FastifyInstance } from 'fastify'
import type { FileBudget } from '../connections/file-budget.ts'

type Settings = Pick<FastifyInstance['config'],
  'connectionsMax' | 'streamsMax' | 'blockedReadersMax' | 'httpPort'>

/** The settings for connections and readers, lowered to what the limit for open files allows. */
export interface Capacity extends Omit<Settings, 'httpPort'> {
  healthConnectionsMax: number
  /** The limit for open files if it has lowered the settings. Otherwise null. */
  filesMax: number | null
}

/** Readers leave some connections to the other requests of the same caller. */
export const readerFraction = 0.9

export const filesRemedy = 'raise the limit for open files (ulimit -Hn, or LimitNOFILE of systemd)'

export function capacityOf (settings: Settings, files: FileBudget): Capacity {
  // The reserve for other callers adds a quarter.
  const within = (sockets: number): number => (
    Math.min(settings.connectionsMax, Math.floor(Math.floor(sockets) / 1.25)))
  const connectionsMax = within(files.clients / (settings.httpPort === null ? 1 : 2))
  const isLowered = connectionsMax < settings.connectionsMax
  const readersMax = isLowered ? Math.floor(connectionsMax * readerFraction) : Infinity
  return {
    connectionsMax,
    streamsMax: Math.min(settings.streamsMax, readersMax),
    blockedReadersMax: Math.min(settings.blockedReadersMax, readersMax),
    healthConnectionsMax: within(files.health),
    filesMax: isLowered ? files.limit : null,
  }
}
