import { dependency, dependencyPlugin, maven, pomOf, springBootParent } from '../support/maven.ts'
import { Preparation } from './preparation.ts'

const actuator = dependency('dependency', 'org.springframework.boot', 'spring-boot-starter-actuator', '')

/** Additions to `springBootJars`, by major version. An application must also work without them. */
export const actuatorJars = {
  3: jars('java-spring-actuator-3', springBootParent.replace('4.2.0', '3.5.16')),
  4: jars('java-spring-actuator-4', springBootParent),
}

function jars (name: string, parent: string): Preparation {
  return new Preparation(name, {
    files: { 'pom.xml': pomOf(name, `${parent}<dependencies>${actuator}</dependencies>`) },
    install: (folder) => maven(folder, [`${dependencyPlugin}:copy-dependencies`, '-DoutputDirectory=.', '-Dmdep.prependGroupId']),
  })
}
