/* Finds the pages on which the pods of a workload count their requests. */
import { isIP } from 'node:net'
import type { V1PodSpec } from '@kubernetes/client-node'
import { isTerminating } from './health.ts'
import {
  marks, warning, type MetricsPage, type MetricsTarget, type Notice, type Pod, type PodNetwork,
  type WorkloadObject,
} from './types.ts'

/** A sample shows the shares of a larger workload as well. */
const podsMax = 20

/** It has no place for a host, so it leads only to the address of a pod. */
const addressPattern = /^:(?<port>[a-z\d-]{1,15})(?<path>\/[\w.~%/?&=:,+-]{0,200})$/

interface Address {
  /** A number, or the name of a port of a container. */
  port: string
  path: string
}

/** The annotation `changewell.io/metrics` of one workload. */
export class Metrics {
  readonly warnings: Notice[] = []
  readonly #object: WorkloadObject
  /** Undefined without a valid annotation. */
  readonly #address: Address | undefined

  constructor (object: WorkloadObject) {
    this.#object = object
    const { metadata, spec } = object.spec!.template
    const text = object.metadata.annotations?.[marks.metrics]
    if (text === undefined) {
      const isMisplaced = metadata?.annotations?.[marks.metrics] !== undefined
      if (isMisplaced) this.#warn(`belongs on the ${object.kind}, not on its pod template`)
      return
    }
    const address = addressPattern.exec(text)?.groups as Address | undefined
    const fault = faultOf(address, networkOf(spec!))
    if (fault === undefined) this.#address = address
    else this.#warn(fault)
  }

  /**
   * Omits the pods that are not ready. They get no traffic, which a rollout would take for a fault.
   *
   * @param id the consumers with the same id share their counters
   * @returns undefined without a valid annotation
   */
  targetOf (id: string, pods: Pod[]): MetricsTarget | undefined {
    const address = this.#address
    if (address === undefined) return undefined
    const pages = pods.filter(isServing).flatMap((pod) => pageOf(pod, address) ?? [])
    // UIDs are random, so the sample is fair and stays the same.
    pages.sort((a, b) => a.podUid < b.podUid ? -1 : 1)
    return { id, workload: this.#object, pages: pages.slice(0, podsMax) }
  }

  #warn (fault: string): void {
    const message = `requests are not counted, because ${marks.metrics} ${fault}`
    this.warnings.push(warning(this.#object, 'InvalidAnnotation', message))
  }
}

export function networkOf (spec: V1PodSpec): PodNetwork {
  // A sidecar can be an init container.
  const containers = [...spec.containers, ...spec.initContainers ?? []]
  const probePaths = containers
    .flatMap((each) => [each.startupProbe, each.readinessProbe, each.livenessProbe])
    .flatMap((probe) => probe?.httpGet?.path?.split('?', 1) ?? [])
  return {
    ports: containers.flatMap(({ ports = [] }) => ports)
      .filter(({ protocol = 'TCP' }) => protocol === 'TCP'),
    probePaths: [...new Set(probePaths)],
    isOfHost: spec.hostNetwork === true,
  }
}

function faultOf (address: Address | undefined, network: PodNetwork): string | undefined {
  if (address === undefined) {
    return 'must be a port and a path without a host, such as :8080/metrics or :http/metrics'
  }
  if (network.isOfHost) return 'does not work with hostNetwork: the address is that of the node'
  const { port } = address
  if (portNumberOf(port, network) !== undefined) return undefined
  if (isNumber(port)) return 'needs a port from 1 to 65535'
  return `names the port ${port}, but no container has a TCP port of this name`
}

function portNumberOf (port: string, { ports }: PodNetwork): number | undefined {
  if (!isNumber(port)) return ports.find(({ name }) => name === port)?.containerPort
  const number = Number(port)
  return number >= 1 && number <= 65_535 ? number : undefined
}

/** A pod of an earlier template can have other ports, or the network of its node. */
function pageOf (pod: Pod, { port, path }: Address): MetricsPage | undefined {
  const { metadata, status, network } = pod
  const ip = status?.podIP ?? ''
  if (network === undefined || network.isOfHost || isIP(ip) === 0) return undefined
  const number = portNumberOf(port, network)
  if (number === undefined) return undefined
  const url = `http://${isIP(ip) === 6 ? `[${ip}]` : ip}:${number}${path}`
  return { podUid: metadata.uid, url, ignoredPaths: network.probePaths }
}

function isServing (pod: Pod): boolean {
  const ready = pod.status?.conditions?.find(({ type }) => type === 'Ready')
  return ready?.status === 'True' && pod.status?.phase === 'Running' && !isTerminating(pod)
}

function isNumber (port: string): boolean {
  return /^\d+$/.test(port)
}
