import { execFile } from 'node:child_process'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'

export const springBootParent = dependency('parent', 'org.springframework.boot', 'spring-boot-starter-parent', '<version>4.2.0</version>')

/** Downloads the dependencies, and writes their paths to the file `jars`. Returns the reason if Maven fails. */
export async function download (folder: string, parent: string, dependencies: string): Promise<string | null> {
  await writeFile(join(folder, 'pom.xml'), `<project xmlns="http://maven.apache.org/POM/4.0.0">
    <modelVersion>4.0.0</modelVersion>
    ${parent}
    <groupId>test</groupId><artifactId>test</artifactId><version>1</version>
    <dependencies>${dependencies}</dependencies>
  </project>`)
  return promisify(execFile)('mvn', ['-B', '-q', 'dependency:build-classpath', '-Dmdep.outputFile=jars'], { cwd: folder, timeout: 300_000 })
    .then(() => null, (error: Error & { stdout?: string }) => `${error.message} ${error.stdout ?? ''}`)
}

export function dependency (element: string, group: string, artifact: string, version: string): string {
  return `<${element}><groupId>${group}</groupId><artifactId>${artifact}</artifactId>${version}</${element}>`
}
