import type { Settings } from '../../app/read-settings.ts'
import type { OpenApi } from '../support/openapi.ts'

/** Names that programs rely on, by group. A later release can add names, but must keep all of these. */
export type Names = Record<string, string[]>

/** The parts of a release that have no HTTP route: modules in `app` and `discovery`. */
export interface Modules {
  config: { settings: Settings, clientSettings: Settings }
  errors: { errors: Record<string, { status: number }> }
  provider: object
  contract: object
}

/** Collects the names of a release from its modules and from a running node. */
export async function namesOf (url: string, { config, errors, provider, contract }: Modules): Promise<Names> {
  const metrics = await (await fetch(`${url}/metrics`)).text()
  const { paths, components } = await (await fetch(`${url}/documentation/json`)).json() as OpenApi
  const names: Names = {
    settings: Object.entries({ ...config.settings, ...config.clientSettings }).flatMap(([name, setting]) => [
      `${name}=${String(setting.default)}`,
      ...(setting.enum ?? []).map((value) => `${name}:${value}`),
      ...setting.type === 'integer' ? [`${name}:${setting.minimum}..${setting.maximum}`] : [],
    ]),
    errors: Object.entries(errors.errors).map(([code, { status }]) => `${code}:${status}`),
    metrics: [...metrics.matchAll(/^# TYPE (changewell_\w+) (\w+)$/gm)].map(([, name, type]) => `${name}:${type}`),
    exports: [...Object.keys(provider), ...Object.keys(contract)],
  }

  const resolve = (part: any): any => part.$ref === undefined ? part : components[part.$ref.split('/')[2]]![part.$ref.split('/')[3]]
  function fieldsOf (part: unknown, path: string): string[] {
    const { properties = {}, items, anyOf = [], oneOf = [] } = resolve(part)
    return [
      ...Object.entries(properties).flatMap(([name, field]) => [`${path}.${name}`, ...fieldsOf(field, `${path}.${name}`)]),
      ...[...anyOf, ...oneOf, items ?? []].flat().flatMap((inner) => fieldsOf(inner, path)),
    ]
  }
  const contentOf = (part: unknown, path: string): string[] => Object.entries<any>(resolve(part).content ?? {})
    .flatMap(([type, { schema }]) => [`${path}:${type}`, ...fieldsOf(schema, path)])

  for (const [path, { parameters: shared = [], ...operations }] of Object.entries<any>(paths)) {
    for (const [method, { parameters = [], requestBody = {}, responses }] of Object.entries<any>(operations)) {
      names[`${method.toUpperCase()} ${path}`] = [...new Set([
        ...[...shared, ...parameters].map(resolve).map((parameter) => `${parameter.in}:${parameter.name.toLowerCase()}`),
        ...contentOf(requestBody, 'body'),
        // All routes have the same errors.
        ...Object.entries(responses).filter(([status]) => path === '/livez' || !status.endsWith('XX')).flatMap(([status, response]) => [
          status, ...contentOf(response, status), ...Object.keys(resolve(response).headers ?? {}).map((name) => `${status}:${name.toLowerCase()}`),
        ]),
      ])]
    }
  }
  return names
}
