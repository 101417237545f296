import { get } from 'node:http'

/** Four requests a second for each instance give a clear result soon, and cost little. */
const intervalMs = 250

/** Sends orders to each instance until the signal aborts. The instances count the results. */
export function sendOrders (ports: number[], signal: AbortSignal): void {
  const timer = setInterval(() => {
    for (const port of ports) {
      const order = get(`http://127.0.0.1:${port}/order`, { timeout: 2000 }, (response) => response.resume())
      // An instance does not answer while it restarts.
      order.on('timeout', () => order.destroy()).on('error', () => {})
    }
  }, intervalMs).unref()
  signal.addEventListener('abort', () => clearInterval(timer))
}
