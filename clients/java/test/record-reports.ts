import type { Test } from 'tap'
import type { ConsumerReport } from '../../../model/consumer.ts'
import { FaultProxy } from '../../contract/fault-proxy.ts'

/** Opens a proxy for a node. The list grows with each report that a program sends to the returned URL. */
export async function recordReports (t: Test, nodeUrl: string): Promise<{ url: string, reports: ConsumerReport[] }> {
  const reports: ConsumerReport[] = []
  const proxy = await FaultProxy.open(t, nodeUrl)
  proxy.seesReports = true
  proxy.fault = (exchange) => {
    if (exchange.request.url!.endsWith('/consumers')) {
      const chunks: Buffer[] = []
      exchange.request.on('data', (chunk: Buffer) => chunks.push(chunk))
      exchange.request.on('end', () => reports.push(JSON.parse(Buffer.concat(chunks).toString())))
    }
    proxy.forward(exchange)
  }
  return { url: proxy.url, reports }
}
