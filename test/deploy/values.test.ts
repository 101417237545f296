import { readFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { test } from 'tap'
import { chartDir, controllerChartDir, template, valuesIn, variants } from './objects.ts'
import { without } from '../support/requirements.ts'

interface Schema {
  additionalProperties?: boolean
  properties?: Record<string, Schema>
}

type Values = Record<string, unknown>

for (const chart of [chartDir, controllerChartDir]) {
  test(`${basename(chart)}: has the same names in values.schema.json and values.yaml`, async (t) => {
    const schema = JSON.parse(readFileSync(join(chart, 'values.schema.json'), 'utf8')) as Schema
    // Helm passes the global values of a parent chart to its subcharts.
    const { global, ...own } = schema.properties!
    t.ok(global)
    t.strictSame(differencesOf({ ...schema, properties: own }, valuesIn(join(chart, 'values.yaml'))), [])
  })
}

test('reports unknown and invalid values by name', { skip: without('helm') }, async (t) => {
  // Helm 3 and Helm 4 word the errors of a schema differently.
  for (const [argument, message] of [
    ['replica=5', /dditional propert\w+ '?replica'? (is )?not allowed/],
    ['tls.api.enable=true', /tls.api'?: .dditional propert\w+ '?enable'? (is )?not allowed/],
    ['replicas=three', /replicas'?: .*(Expected:|want) integer/], ['ports.api=70000', /ports.api'?: .*65,?535/],
    ['antiAffinity=none', /antiAffinity.* must be one of/], ['env[0].name=A,env[0].value=1', /env.0.value'?: .*(Expected:|want) string/],
    ['auth.tokens=tokens', /set auth\.secretName/], ['auth.secretName=access', /auth\.htpasswd, auth\.tokens or auth\.policy/],
    ['backup.enabled=true,auth.secretName=access,auth.tokens=tokens', /set backup\.credentialsSecretName/],
    ['backup.enabled=true,tls.api.enabled=true,tls.api.clientCaSecretName=clients', /set backup\.clientCertificateSecretName/],
  ] as const) {
    t.throws(() => template([...variants.default, '--set', argument]), message, argument)
  }
})

/** Returns the differences between the names in a schema and in values. Skips maps that allow any name. */
function differencesOf ({ properties, additionalProperties }: Schema, values: Values, path = ''): string[] {
  if (properties === undefined) return []
  const differences = additionalProperties === false ? [] : [`${path}* is allowed`]
  for (const name of new Set([...Object.keys(properties), ...Object.keys(values)])) {
    if (properties[name] === undefined) differences.push(`${path}${name} is not in the schema`)
    else if (!(name in values)) differences.push(`${path}${name} is not in the values`)
    else differences.push(...differencesOf(properties[name], values[name] as Values, `${path}${name}.`))
  }
  return differences
}
