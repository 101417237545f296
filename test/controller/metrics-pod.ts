import { once } from 'node:events'
import { createServer, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { Test } from 'tap'

/** The page of metrics of one pod. */
export class MetricsPod {
  ok = 0
  failed = 0
  scrapes = 0
  port = 0
  /** Replace it for a fault. */
  respond = (response: ServerResponse): void => { response.end(this.page) }

  static async start (t: Pick<Test, 'teardown'>, host = '127.0.0.1', port = 0): Promise<MetricsPod> {
    const pod = new MetricsPod()
    const server = createServer((_, response) => {
      pod.scrapes++
      pod.respond(response)
    })
    await once(server.listen(port, host), 'listening')
    t.teardown(() => { server.close().closeAllConnections() })
    pod.port = (server.address() as AddressInfo).port
    return pod
  }

  /** Each scrape finds one more failed probe of `/up`. */
  get page (): string {
    return `# TYPE http_requests_total counter
http_requests_total{path="/cart",code="200"} ${this.ok}
http_requests_total{path="/cart",code="500"} ${this.failed}
http_requests_total{path="/up",code="503"} ${this.scrapes}
`
  }
}
