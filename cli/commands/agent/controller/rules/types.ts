/* The input and the result of `decide`. */
import { hash } from 'node:crypto'
import type {
  CoreV1Event, V1ConfigMap, V1ContainerPort, V1DaemonSet, V1Deployment, V1PersistentVolumeClaim,
  V1Pod, V1Secret, V1StatefulSet,
} from '@kubernetes/client-node'
import type { Readiness } from '../../../../../clients/node/src/readiness.ts'
import type { Kind } from '../kubernetes/api.ts'

/** The annotations, and the label `trialOf`. docs/start/deployment.md describes them. */
export const marks = {
  collection: 'changewell.io/collection',
  allow: 'changewell.io/allow',
  canary: 'changewell.io/canary',
  readyTimeout: 'changewell.io/ready-timeout',
  metrics: 'changewell.io/metrics',
  hash: 'changewell.io/hash',
  change: 'changewell.io/change',
  readers: 'changewell.io/readers',
  hashes: 'changewell.io/hashes',
  trialOf: 'changewell.io/trial-of',
}

/** The name under which the controller owns fields. */
export const fieldManager = 'changewell'

/** The fields that each stored object has. */
export interface Stored {
  kind: Kind
  metadata: { name: string, uid: string }
}

export type DataObject = V1ConfigMap & V1Secret & Stored
export type WorkloadObject = V1Deployment & V1StatefulSet & V1DaemonSet & Stored
/** Two fields replace the spec. `reads` has the labels of the ConfigMaps and Secrets in it. */
export type Pod = V1Pod & Stored & { reads?: string[], network?: PodNetwork }

export interface PodNetwork {
  /** The TCP ports that the containers declare. */
  ports: V1ContainerPort[]
  probePaths: string[]
  /** The pod has the IP address of its node. */
  isOfHost: boolean
}

export interface Objects {
  /** The ConfigMaps and Secrets with one of our annotations, and the copies for extra pods. */
  data: DataObject[]
  workloads: WorkloadObject[]
  pods: Pod[]
  claims: V1PersistentVolumeClaim[]
  /** The warnings about pods. Only an event says why a probe has failed. */
  events: CoreV1Event[]
}

export interface Value {
  /** As a variable or a file has it. Opened if it is sealed. */
  text: string
  isSealed: boolean
  /** Says why a sealed value cannot be opened. */
  fault?: string
}

export interface Collection {
  values: Map<string, Value>
  /** Equal for equal stored values. */
  digest: string
}

/** The present state of the replica of one consumer. */
export interface Feed {
  revision: number
  /** A node confirms the values. */
  isCurrent: boolean
  /** By name. Absent until the replica has opened, and while the cluster refuses it. */
  committed?: Map<string, Collection>
  /** The collections that the replica follows. For a moment, its consumer can need others. */
  collections?: string[]
  /** Like `committed`, with the values of the trial. */
  tried?: Map<string, Collection>
  /** The cluster has refused the replica, so no trial will arrive. */
  isRefused?: boolean
  /** Says why the replica has not been current for a while. */
  problem?: string | undefined
}

export interface Facts {
  namespace: string
  now: number
  objects: Objects
  /** By the id of the consumer. */
  feeds: ReadonlyMap<string, Feed>
  /** The last errors, by `idOf` their action. */
  failures: ReadonlyMap<string, Failure>
}

export interface Failure {
  /** 0 if there was no response. */
  status: number
  message: string
}

export interface Report {
  readiness: Readiness
  /** The consumer runs with the values of its feed. */
  confirms?: true
  /** Says why it cannot. */
  rejection?: string
  /** The report omits the readiness, so that a plan warns of the missing probe. */
  lacksProbe?: true
}

export interface Consumer {
  /** Stays the same after a restart of the controller. */
  id: string
  /** No write waits for a `job`, and it proves nothing. It can only reject values. */
  role: 'workload' | 'spare' | 'job'
  tenant: string
  collections: string[]
  name: string
  instance: string
  /** The collections whose sealed values no Secret brings to the pods of a workload. */
  keepsSealed?: string[]
  /** Absent if the last report still holds. */
  report?: Report | undefined
  /** Absent if the consumer reports no requests. */
  metrics?: MetricsTarget | undefined
  /** The spare of this workload has a trial, so a rollout compares the requests of the two. */
  isCompared?: boolean
}

/** The pods whose requests a consumer reports as one sum. */
export interface MetricsTarget {
  /** The UID of the workload for its own pods, or the id of a spare. */
  id: string
  workload: Stored
  pages: MetricsPage[]
}

export interface MetricsPage {
  podUid: string
  url: string
  ignoredPaths: string[]
}

/** Becomes an event of Kubernetes, and a line in the log. */
export interface Notice {
  about: Stored
  type: 'Normal' | 'Warning'
  reason: string
  message: string
}

/** A request with a precondition, so that it does no harm if the facts were out of date. */
export interface Action {
  verb: 'create' | 'patch' | 'apply' | 'delete'
  kind: Kind
  name: string
  body: object
  /** Follows a success. */
  notice?: Notice
}

export interface Plan {
  /** The consumers that should exist. */
  consumers: Consumer[]
  actions: Action[]
  /** The problems that exist now. */
  warnings: Notice[]
}

/**
 * Returns the id of the spare of a workload. A further collection leads to a new id, so the old
 * spare can stay until the new one reports.
 */
export function spareIdOf ({ id, collections }: Consumer): string {
  return `${collections.length === 1 ? id : digestOf([id, collections])}-spare`
}

/** Returns true until a replica has its values or an error. */
export function isOpening (feed: Feed | undefined): boolean {
  return feed?.committed === undefined && feed?.problem === undefined
}

export function idOf ({ verb, kind, name, body }: Action): string {
  return digestOf([verb, kind, name, body])
}

/** Returns true if the API server refuses the content of an object. */
export function isRefusal ({ status }: Failure): boolean {
  return [400, 413, 422].includes(status)
}

export function digestOf (value: unknown): string {
  return hash('sha256', JSON.stringify(value)).slice(0, 16)
}

/** Returns a name as kubectl takes it, such as `deployment/web`. */
export function labelOf ({ kind, metadata }: Stored): string {
  return `${kind.toLowerCase()}/${metadata.name}`
}

export function warning (about: Stored, reason: string, message: string): Notice {
  return { about, type: 'Warning', reason, message }
}

export function deletionOf ({ kind, metadata: { name, uid } }: Stored, options = {}): Action {
  return { verb: 'delete', kind, name, body: { preconditions: { uid }, ...options } }
}
