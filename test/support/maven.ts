import { execFile } from 'node:child_process'
import { promisify } from 'node:util'

export const springBootParent = dependency('parent', 'org.springframework.boot', 'spring-boot-starter-parent', '<version>4.2.0</version>')
export const nimbus = dependency('dependency', 'com.nimbusds', 'nimbus-jose-jwt', '<version>10.10</version>')
export const dependencyPlugin = 'org.apache.maven.plugins:maven-dependency-plugin:3.9.0'

/** These options reduce the CPU time of a short process. */
export const javaOptions = ['-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC']

export async function maven (cwd: string, args: string[]): Promise<void> {
  const env = { ...process.env, MAVEN_OPTS: [process.env.MAVEN_OPTS, ...javaOptions].join(' ') }
  await promisify(execFile)('mvn', ['--batch-mode', '--quiet', ...args], { cwd, env })
    .catch((error: Error & { stdout: string }) => { throw new Error(error.message + error.stdout) })
}

export function pomOf (name: string, content: string): string {
  return `<project>
    <modelVersion>4.0.0</modelVersion>
    <groupId>example</groupId><artifactId>${name}</artifactId><version>1</version>
    ${content}
  </project>`
}

export function dependency (element: string, group: string, artifact: string, version: string): string {
  return `<${element}><groupId>${group}</groupId><artifactId>${artifact}</artifactId>${version}</${element}>`
}
