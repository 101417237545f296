/* Programs that count their requests with the usual libraries, for test/request-metrics/programs.test.ts. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { buildGo } from '../support/go.ts'
import { dependency, dependencyPlugin, maven, pomOf, springBootParent } from '../support/maven.ts'
import { project } from '../support/project.ts'
import { packages } from './npm.ts'
import { Preparation, shell } from './preparation.ts'
import { interpreter } from './python.ts'

export function programPath (name: string): string {
  return join(project, 'test/request-metrics/programs', name)
}

/** These versions still run on Node.js 20, and have both conventions of OpenTelemetry. */
export const instrumentedNode = packages('instrumented-node', [
  'npm install fastify@5 fastify-metrics@12 @opentelemetry/api@1.9 @opentelemetry/sdk-metrics@2.2 ' +
    '@opentelemetry/exporter-prometheus@0.208 @opentelemetry/instrumentation-http@0.208',
])

const pythonPackages = 'prometheus-fastapi-instrumentator~=8.1 fastapi uvicorn prometheus-flask-exporter~=0.23 django-prometheus~=2.5'

/** A folder for PYTHONPATH. */
export const instrumentedPython = new Preparation('instrumented-python', {
  inputs: [pythonPackages, interpreter],
  install: (folder) => shell(folder, `python3 -m pip install ${pythonPackages}`, { PIP_TARGET: folder, PIP_DISABLE_PIP_VERSION_CHECK: '1' }),
})

/** The program `shop`. */
export const instrumentedGo = new Preparation('instrumented-go', {
  files: {
    'go.mod': `module shop
go 1.24
require github.com/prometheus/client_golang v1.25.0
require go.opentelemetry.io/contrib/instrumentation/net/http/otelhttp v0.73.0
require go.opentelemetry.io/otel/exporters/prometheus v0.70.0
`,
    'main.go': readFileSync(programPath('main.go'), 'utf8'),
  },
  install: (folder) => buildGo(folder, ['-mod=mod', '-o', 'shop', '.']),
})

const springDependencies = [
  dependency('dependency', 'org.springframework.boot', 'spring-boot-starter-webmvc', ''),
  dependency('dependency', 'org.springframework.boot', 'spring-boot-starter-actuator', ''),
  dependency('dependency', 'io.micrometer', 'micrometer-registry-prometheus', ''),
].join('')

/** The jars, and the class `shop.Shop` in the folder `classes`. */
export const instrumentedSpring = new Preparation('instrumented-spring', {
  files: {
    'pom.xml': pomOf('shop', `${springBootParent}<dependencies>${springDependencies}</dependencies>`),
    'Shop.java': readFileSync(programPath('Shop.java'), 'utf8'),
  },
  async install (folder) {
    await maven(folder, [`${dependencyPlugin}:copy-dependencies`, '-DoutputDirectory=.', '-Dmdep.prependGroupId'])
    await shell(folder, "javac -proc:none -cp '*' -d classes Shop.java")
  },
})
