/* The folders, addresses and image names that the harness and the scenarios share. */
import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { project } from '../../support/project.ts'

/** Downloads and image layers. Several checkouts can share this folder. */
export const cache = join(project, '.cache/prepared/kubelet')
/** Contains the lock of this checkout, and the logs of its last cluster. */
export const home = join(project, '.cache/kubelet')
/** Contains all files of the running cluster. */
export const state = join(home, 'state')
export const logs = join(home, 'logs')

/** Distinguishes the cgroups and images of this checkout from those of others. */
export const checkoutId = createHash('sha256').update(project).digest('hex').slice(0, 12)

// These addresses exist only in the network namespace of the cluster.
export const nodeName = 'changewell-kubelet'
export const nodeAddress = '10.250.0.1'
export const apiServiceAddress = '10.96.0.1'
export const serviceRange = '10.96.0.0/24'
export const podRange = '10.244.0.0/24'

const { version } = JSON.parse(readFileSync(join(project, 'package.json'), 'utf8'))

/** The images in the cluster. `node` is the default of the chart. */
export const images = {
  node: `changewell:${version}`,
  sidecar: `changewell-sidecar:${version}`,
  nginx: 'nginx:1',
  busybox: 'busybox-service:1',
  pause: 'pause:1',
}
