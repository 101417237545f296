import { join } from 'node:path'
import { omitTestTools } from '../support/npm.ts'
import { project } from '../support/project.ts'
import { firstRollingRelease, previousRelease, withoutHistory } from '../support/release.ts'
import { Preparation, shell } from './preparation.ts'

export const previousBuild = buildOf(previousRelease)

/** The last releases with the cluster versions 1 to 4. */
export const version1Build = buildOf(firstRollingRelease)
export const version2Build = buildOf('0361dce1')
export const version3Build = buildOf('9dd6d10d')
export const version4Build = buildOf('b10df2c8')

/** A checkout of a commit, built with its own dependencies and its own build script. */
function buildOf (commit: string): Preparation {
  return new Preparation(`release-${commit}`, {
    isForMainRun: commit === previousRelease,
    async install (folder) {
      if (withoutHistory) throw new Error(withoutHistory)
      await shell(project, `git archive --output "$ARCHIVE" ${commit}`, { ARCHIVE: join(folder, 'source.tar') })
      await shell(folder, 'tar -xf source.tar; rm source.tar')
      omitTestTools(folder)
      await shell(folder, 'npm ci --prefer-offline --no-audit; npm run build')
    },
  })
}
