const states = 'live|liveness|ready|readiness|startup|started'
const usualPath = new RegExp(
  `^/(actuator(/.*)?|(q/)?health(/(${states}))?|health[-_]?check|healthz|livez|readyz|` +
  'liveness|readiness|ready|ping|(q/)?metrics|prometheus-django-metrics|-/(healthy|ready))$'
)

/** Recognizes probes and scrapes by the value of a path label. */
export class ProbePaths {
  readonly #paths: Set<string>

  /** @param paths `/` is left out, because it is often the route of real requests too */
  constructor (paths: readonly string[]) {
    const bare = paths.map((path) => withoutEndSlash(decoded(path.replace(/\?.*/s, ''))))
    this.#paths = new Set(bare.filter((path) => path !== ''))
  }

  has (label: string): boolean {
    const path = withoutEndSlash(pathOf(label))
    return this.#paths.has(path) || usualPath.test(path)
  }
}

/** A label can also be a pattern, such as `GET /health`, or a name, such as `shop.views.health`. */
function pathOf (label: string): string {
  if (label.startsWith('/')) return label
  if (label.includes('/')) return label.replace(/^([A-Z]+ )?\/?/, '/')
  return `/${label.slice(Math.max(label.lastIndexOf('.'), label.lastIndexOf(':')) + 1)}`
}

function withoutEndSlash (path: string): string {
  return path.endsWith('/') ? path.slice(0, -1) : path
}

function decoded (path: string): string {
  try {
    return decodeURI(path)
  } catch {
    return path
  }
}
