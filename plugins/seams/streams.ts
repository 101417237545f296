import type { FastifyReply, FastifyRequest } from 'fastify'
import type { MessageHandler } from '../feed/socket-outlet.ts'
import type { EndReason, StreamTrial } from '../feed/stream.ts'

/** The feed makes these calls for a new stream, in this order. */
export interface StreamSeam {
  /**
   * Returns the trials for a reader that has sent the header Changewell-Trials, if it can get any.
   *
   * @throws Problem INVALID_FIELD
   */
  admit: (request: FastifyRequest, reply: FastifyReply) => Promise<StreamTrial | undefined>
  /** Returns the handler for the messages of a WebSocket. */
  onSocket: (request: FastifyRequest) => MessageHandler
  /** Can return a function that the feed calls at the end of the stream. */
  onOpen: (request: FastifyRequest, isFinite: boolean) => ((reason: EndReason) => void) | undefined
}

export const plainStreams: StreamSeam = {
  admit: async () => undefined,
  onSocket: () => () => null,
  onOpen: () => undefined,
}
