/*
 * Kubernetes sets variables in each container for all Services of its namespace. Those of a Service such as
 * `changewell` or `changewell-peer` look like settings. See FromServices in pkg/kubelet/envvars of Kubernetes.
 */

const host = String.raw`(\d+(\.\d+){3}|[\da-f]*:[\da-f:.]+)`
const url = String.raw`(tcp|udp|sctp)://\[?${host}\]?:\d+`
const link = String.raw`_PORT_\d+_(TCP|UDP|SCTP)`

/** The end of each `NAME=value`. The name starts with that of the Service. */
const forms = new RegExp(`^\\w+(${[
  `_SERVICE_HOST=${host}`,
  `_PORT=${url}`,
  `${link}=${url}`,
  `${link}_PROTO=(tcp|udp|sctp)`,
  `${link}_PORT=\\d+`,
  `${link}_ADDR=${host}`,
].join('|')})$`)

/** Returns true if Kubernetes has set a variable of the environment for a Service. */
export function isServiceVariable (name: string, environment: Record<string, string | undefined>): boolean {
  const line = `${name}=${environment[name]}`
  // Without the host of its Service, such a port is a wrong guess at the name of a setting.
  const service = /^(\w+)_SERVICE_PORT(_\w+)?=\d+$/.exec(line)?.[1]
  return forms.test(line) || (service !== undefined && `${service}_SERVICE_HOST` in environment)
}
