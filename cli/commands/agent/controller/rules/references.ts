import type { V1ConfigMapProjection, V1PodSpec } from '@kubernetes/client-node'

/** A place in a pod that names a ConfigMap or a Secret. */
export interface Reference {
  /** Such as `configmap/checkout`. */
  label: string
  /** The pod cannot start without these keys. */
  requiredKeys: string[]
  /** Changes the spec in which the reference was found. */
  rename: (name: string) => void
}

/** The fields that references in variables and in volumes have in common. */
type Selector = V1ConfigMapProjection & { key?: string, secretName?: string }

export function referencesIn (spec: V1PodSpec): Reference[] {
  const containers = [...spec.initContainers ?? [], ...spec.containers]
  const wholeObjects = containers.flatMap(({ envFrom = [] }) => envFrom)
  const singleKeys = containers.flatMap(({ env = [] }) => env.map(({ valueFrom }) => valueFrom))
  const volumes = spec.volumes ?? []
  const mounted = [...volumes, ...volumes.flatMap(({ projected }) => projected?.sources ?? [])]
  return [
    ...referencesTo('configmap', wholeObjects.map(({ configMapRef }) => configMapRef)),
    ...referencesTo('configmap', singleKeys.map((source) => source?.configMapKeyRef)),
    ...referencesTo('configmap', mounted.map(({ configMap }) => configMap)),
    ...referencesTo('secret', wholeObjects.map(({ secretRef }) => secretRef)),
    ...referencesTo('secret', singleKeys.map((source) => source?.secretKeyRef)),
    ...referencesTo('secret', mounted.map(({ secret }) => secret)),
  ]
}

function referencesTo (kind: string, selectors: Array<Selector | undefined>): Reference[] {
  return selectors.filter((selector) => selector !== undefined).map((selector) => {
    const field = 'secretName' in selector ? 'secretName' : 'name'
    const { key, items = [], optional } = selector
    const keys = key === undefined ? items.map((item) => item.key) : [key]
    return {
      label: `${kind}/${selector[field]}`,
      requiredKeys: optional === true ? [] : keys,
      rename: (name) => { selector[field] = name },
    }
  })
}
