import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { sourceOf, type SourceLines } from '../../lib/source-lines.ts'
import type { CpuProfile } from './cpu-profile.ts'

/** Replaces the locations in the bundles of a build with those in the sources. */
export function withSourceFrames (profile: CpuProfile, dist: string): CpuProfile {
  const path = join(dist, 'source-lines.json')
  // Releases before 0.6.0 have one file for each module.
  if (!existsSync(path)) return profile
  const lines = JSON.parse(readFileSync(path, 'utf8')) as SourceLines
  const nodes = profile.nodes.map((node) => {
    const { functionName, url, lineNumber } = node.callFrame
    const source = sourceOf(lines, { file: url.split('/').slice(-2).join('/'), line: lineNumber + 1 })
    if (source === null) return node
    return { ...node, callFrame: { functionName, url: `/dist/${source.file}`, lineNumber: source.line - 1 } }
  })
  return { ...profile, nodes }
}
