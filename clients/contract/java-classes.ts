import { execFileSync, spawnSync } from 'node:child_process'
import { buildOnce, filesIn } from '../../test/support/build.ts'
import { project } from '../../test/support/project.ts'
import { skipOutsideCi } from '../../test/support/requirements.ts'

const folders = ['clients/java/src/main/java', 'clients/java/src/test/java/io/changewell/client/contract']

let classes: string | null = null

/** Compiles the Java client and its adapter, and returns the directory of the classes. */
export function javaClasspath (): string {
  // The adapter is not part of the module.
  const sources = folders.flatMap(filesIn).filter((path) => path.endsWith('.java') && !path.endsWith('module-info.java'))
  classes ??= buildOnce(sources, (directory) => {
    execFileSync('javac', ['--release', '17', '-d', directory, ...sources], { cwd: project, stdio: ['ignore', 'inherit', 'inherit'] })
  })
  return classes
}

// Unlike `-version`, this option starts no JVM.
const version = /full version "(\d+)/.exec(spawnSync('javac', ['-J-fullversion'], { encoding: 'utf8' }).stderr ?? '')?.[1]

/** The reason why this machine cannot compile Java code, or false if there is none. */
export const withoutJdk = skipOutsideCi(!(Number(version) >= 17) && 'requires JDK 17 or later (Debian package: default-jdk-headless)')
