import { cp, readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { buildApplication, page, shopPom } from '../../clients/spring/test/build.ts'
import { blocksOf, codeOf } from '../docs/code.ts'
import { dependency, dependencyPlugin, maven, nimbus, pomOf, springBootParent } from '../support/maven.ts'
import { project } from '../support/project.ts'
import { Preparation } from './preparation.ts'

export const nimbusJars = jars('java-nimbus', '', nimbus)

export const springConsulJars = jars('java-spring-consul', springBootParent, await codeOf('docs/operating/consul-api.md', 'xml'))

const springBootTests = [
  dependency('dependency', 'org.springframework.boot', 'spring-boot-starter-validation', ''),
  dependency('dependency', 'org.springframework.boot', 'spring-boot-starter-test', ''),
  dependency('dependency', 'org.junit.platform', 'junit-platform-launcher', ''),
].join('')
const springCloud = dependency('dependency', 'org.springframework.cloud', 'spring-cloud-context', '<version>5.1.0</version>')

/** By major version. */
export const springBootJars = {
  3: jars('java-spring-boot-3', springBootParent.replace('4.2.0', '3.5.16'), springBootTests + (await blocksOf(page, 'xml'))[1]),
  4: jars('java-spring-boot-4', springBootParent, springBootTests + springCloud),
}

const micronautParent = dependency('parent', 'io.micronaut.platform', 'micronaut-parent', '<version>4.10.8</version>')
const micronautProcessor = dependency('dependency', 'io.micronaut', 'micronaut-inject-java', '')
// Removes the dependency on the client, because the test compiles the client from its sources.
const micronaut = (await codeOf('docs/clients/frameworks.md', 'xml')).replace(/^<dependency>\s+<groupId>io\.changewell.*?<\/dependency>/s, '')

export const micronautJars = jars('java-micronaut', micronautParent, micronaut + micronautProcessor)

const clientPoms = await Promise.all(['java', 'spring'].map((name) => readFile(join(project, 'clients', name, 'pom.xml'), 'utf8')))

/** The plugins and dependencies for the builds of the Java client and of the Spring application. */
export const mavenRepository = new Preparation('maven-repository', {
  inputs: [...clientPoms, shopPom, dependencyPlugin],
  // Plugins download further artifacts while they run, so only a real build fetches everything.
  async install (folder) {
    const [build, repository] = [join(folder, 'build'), `-Dmaven.repo.local=${folder}`]
    await buildApplication(build, [repository])
    await cp(join(project, 'clients/java/src/test'), join(build, 'java/src/test'), { recursive: true })
    await maven(join(build, 'java'), [repository, '-Dmaven.test.failure.ignore', 'package'])
    await rm(build, { recursive: true })
  },
})

/** With these options, Maven uses only `mavenRepository`. */
export const offline = ['--offline', `-Dmaven.repo.local=${mavenRepository.folder}`]

/** A folder of jars, whose class path is `path('*')`. The parent defines the versions that the dependencies omit. */
function jars (name: string, parent: string, dependencies: string): Preparation {
  return new Preparation(name, {
    files: { 'pom.xml': pomOf(name, `${parent}<dependencies>${dependencies}</dependencies>`) },
    install: (folder) => maven(folder, [`${dependencyPlugin}:copy-dependencies`, '-DoutputDirectory=.', '-Dmdep.prependGroupId']),
  })
}
