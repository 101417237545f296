/*
 * The parts of the client for Kubernetes that the build contains. The whole package has 50 MiB, so users do not install
 * it. Import only types from its index, which would add all other parts.
 */
export { KubeConfig } from '@kubernetes/client-node/dist/config.js'
export { CoordinationV1Api, CoreV1Api, Observable } from '@kubernetes/client-node/dist/gen/index.js'
export { Watch } from '@kubernetes/client-node/dist/watch.js'
