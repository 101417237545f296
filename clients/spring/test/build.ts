import { execFile } from 'node:child_process'
import { cp, readFile, writeFile } from 'node:fs/promises'
import { delimiter, join } from 'node:path'
import { promisify } from 'node:util'
import { codeOf } from '../../../test/docs/code.ts'
import { dependency, springBootParent } from '../../../test/support/maven.ts'
import { project } from '../../../test/support/project.ts'

export const page = 'docs/clients/spring-boot.md'

/** These options reduce the CPU time of a short process. */
export const javaOptions = ['-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC']

/**
 * Builds both artifacts and the application of the guide in an empty folder, and returns the class path.
 * The executable jar is `shop/target/shop-1.jar`.
 */
export async function buildApplication (folder: string): Promise<string> {
  for (const path of ['java/pom.xml', 'java/src/main', 'spring/pom.xml', 'spring/src']) {
    await cp(join(project, 'clients', path), join(folder, path), { recursive: true })
  }
  const sources = join(folder, 'shop/src/main/java/example')
  await cp(join(project, 'clients/spring/test/Main.java'), join(sources, 'Main.java'))
  await writeFile(join(sources, 'Beans.java'), await codeOf(page, 'java'))
  const nimbus = dependency('dependency', 'com.nimbusds', 'nimbus-jose-jwt', '<version>10.10</version>')
  const dependencies = `<dependencies>${await codeOf(page, 'xml')}${nimbus}</dependencies>`
  const build = `<build><plugins>${dependency('plugin', 'org.springframework.boot', 'spring-boot-maven-plugin', '')}</plugins></build>`
  await writeFile(join(folder, 'shop/pom.xml'), pomOf('shop', springBootParent.replace('</parent>', '<relativePath/>$&') + dependencies + build))
  const modules = '<modules><module>java</module><module>spring</module><module>shop</module></modules>'
  await writeFile(join(folder, 'pom.xml'), pomOf('all', `<packaging>pom</packaging>${modules}`))

  const goals = ['-Dmaven.test.skip', 'package', 'org.apache.maven.plugins:maven-dependency-plugin:3.9.0:build-classpath']
  const options = { cwd: folder, env: { ...process.env, MAVEN_OPTS: [process.env.MAVEN_OPTS, ...javaOptions].join(' ') } }
  await promisify(execFile)('mvn', ['-B', '-q', '-pl', 'java,spring,shop', '-Dmdep.outputFile=jars', ...goals], options)
    .catch((error: Error & { stdout: string }) => { throw new Error(error.message + error.stdout) })
  return [join(folder, 'shop/target/classes'), await readFile(join(folder, 'shop/jars'), 'utf8')].join(delimiter)
}

function pomOf (name: string, content: string): string {
  return `<project>
    <modelVersion>4.0.0</modelVersion>
    <groupId>example</groupId><artifactId>${name}</artifactId><version>1</version>
    ${content}
  </project>`
}
