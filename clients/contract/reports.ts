import { text } from 'node:stream/consumers'
import type { Test } from 'tap'
import type { Consumer } from '../../model/consumer.ts'
import { waitFor } from '../../test/support/wait-for.ts'
import { FaultProxy, respond, type Fault } from './fault-proxy.ts'
import { defaultUpgrades } from './upgrades.ts'

/** Waits until a node lists a consumer that meets the condition. */
export function listed (url: string, tenant: string, condition: (consumer: Consumer) => boolean): Promise<void> {
  return waitFor(async () => {
    const response = await fetch(`${url}/tenants/${tenant}/consumers`)
    return (await response.json() as { consumers: Consumer[] }).consumers.some(condition)
  }, String(condition))
}

/** Opens a proxy that handles reports itself. It drops upgrades, so that all reports are requests. */
export async function interceptReports (t: Test, url: string, fault: Fault): Promise<FaultProxy> {
  const proxy = await FaultProxy.open(t, url, 'drop')
  proxy.seesReports = true
  proxy.fault = (exchange) => exchange.request.url!.endsWith('/consumers') ? fault(exchange) : proxy.forward(exchange)
  return proxy
}

/** Opens a proxy that collects the reports of both transports, and asks for the next one after the given time. */
export async function collectReports (
  t: Test, url: string, reportSeconds = 3600
): Promise<{ proxy: FaultProxy, reports: any[] }> {
  const reports: unknown[] = []
  const proxy = await interceptReports(t, url, async (exchange) => {
    // A client can abort its report.
    const body = await text(exchange.request).catch(() => null)
    if (body === null) return
    reports.push(JSON.parse(body))
    respond(200, JSON.stringify({ reportSeconds }))(exchange)
  })
  proxy.upgrades = defaultUpgrades()
  proxy.onReport = (report, link) => {
    reports.push(report)
    if (report.stopped === true || report.failed === true) link.answer({ reportSeconds, stopped: true })
    else if (link.reports.length === 1) link.answer({ reportSeconds })
  }
  return { proxy, reports }
}
