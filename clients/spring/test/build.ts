import { cp, readFile, writeFile } from 'node:fs/promises'
import { delimiter, join } from 'node:path'
import { codeOf } from '../../../test/docs/code.ts'
import { dependency, dependencyPlugin, maven, nimbus, pomOf, springBootParent } from '../../../test/support/maven.ts'
import { project } from '../../../test/support/project.ts'

export const page = 'docs/clients/spring-boot.md'

export const shopPom = pomOf('shop', `
  ${springBootParent.replace('</parent>', '<relativePath/>$&')}
  <dependencies>${await codeOf(page, 'xml')}${nimbus}</dependencies>
  <build><plugins>${dependency('plugin', 'org.springframework.boot', 'spring-boot-maven-plugin', '')}</plugins></build>`)

/**
 * Builds both artifacts and the application of the guide in an empty folder, and returns the class path.
 * The executable jar is `shop/target/shop-1.jar`.
 */
export async function buildApplication (folder: string, mavenOptions: string[]): Promise<string> {
  for (const path of ['java/pom.xml', 'java/src/main', 'spring/pom.xml', 'spring/src']) {
    await cp(join(project, 'clients', path), join(folder, path), { recursive: true })
  }
  const sources = join(folder, 'shop/src/main/java/example')
  await cp(join(project, 'clients/spring/test/Main.java'), join(sources, 'Main.java'))
  await writeFile(join(sources, 'Beans.java'), await codeOf(page, 'java'))
  await writeFile(join(folder, 'shop/pom.xml'), shopPom)
  const modules = '<modules><module>java</module><module>spring</module><module>shop</module></modules>'
  await writeFile(join(folder, 'pom.xml'), pomOf('all', `<packaging>pom</packaging>${modules}`))

  const goals = ['-Dmaven.test.skip', 'package', `${dependencyPlugin}:build-classpath`]
  await maven(folder, [...mavenOptions, '-pl', 'java,spring,shop', '-Dmdep.outputFile=jars', ...goals])
  return [join(folder, 'shop/target/classes'), await readFile(join(folder, 'shop/jars'), 'utf8')].join(delimiter)
}
