/* Preload this file to hide the private part in HIDDEN_PART from all code except Node.js itself. */
import { Socket } from 'node:net'
import { Duplex } from 'node:stream'
import { Server, TLSSocket } from 'node:tls'

function hide (prototype, name) {
  const stored = Symbol(name)
  prototype[stored] = prototype[name]
  Object.defineProperty(prototype, name, {
    get () {
      const caller = new Error().stack.split('\n')[2] ?? ' node:'
      return /[ (]node:/.test(caller) ? this[stored] : undefined
    },
    set (value) { this[stored] = value },
  })
}

const part = process.env.HIDDEN_PART
if (part === 'tlsConnectionListener') {
  const { on, emit } = Server.prototype
  let start
  Object.assign(Server.prototype, {
    on (event, listener) {
      if (listener.name !== part) return on.call(this, event, listener)
      start = listener
      return this
    },
    emit (event, ...values) {
      if (event === 'connection') start.apply(this, values)
      return emit.call(this, event, ...values)
    },
  })
} else if (['getpeername', 'readStart', 'readStop', 'useUserBuffer'].includes(part)) {
  const socket = new TLSSocket(new Socket())
  for (const handle of [socket._handle, socket._handle._parent]) hide(Object.getPrototypeOf(handle), part)
  socket.destroy()
} else if (part === '_sharedCreds') {
  hide(Server.prototype, part)
} else {
  hide(part in Socket.prototype ? Socket.prototype : Duplex.prototype, part)
}
