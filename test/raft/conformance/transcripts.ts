import { existsSync, readdirSync } from 'node:fs'
import { basename, resolve } from 'node:path'
import { project } from '../../support/project.ts'

const named = process.env['RAFT_CONFORMANCE']
/** Several checkouts can share the second directory. */
const places = (named ? [named] : ['.cache/etcd-raft', '../shared/conformance/etcd-raft'])
  .map((path) => resolve(project, path))

/** The directory of the transcripts, which are not part of this repository. */
export const folder: string = places.find(existsSync) ?? places[0]!

export const commit = 'cdfbeed3149e6dd1c7881853d8ed5993ffcd6be2'

/** Shell commands that get the transcripts, if they run in the root of the project. */
export const downloadCommands: readonly string[] = [
  'git clone https://github.com/etcd-io/raft .cache/etcd-raft',
  `git -C .cache/etcd-raft checkout ${commit}`,
]

const compared = [
  // quorum/testdata
  'joint_commit', 'joint_vote', 'majority_commit', 'majority_vote',
  // confchange/testdata
  'joint_autoleave', 'joint_idempotency', 'joint_safety', 'simple_promote_demote', 'simple_safety', 'zero',
  // testdata
  'async_storage_writes', 'campaign', 'campaign_learner_must_vote', 'checkquorum', 'confchange_v1_add_single',
  'confchange_v1_remove_leader', 'confchange_v2_add_double_auto', 'confchange_v2_add_single_explicit', 'forget_leader',
  'prevote', 'probe_and_replicate', 'replicate_pause', 'single_node', 'snapshot_succeed_via_app_resp',
]

/**
 * Returns the paths of the compared transcripts, relative to the directory, or null if the directory does not exist.
 *
 * @throws Error if the directory lacks a transcript, or if RAFT_CONFORMANCE names one that does not exist
 */
export function transcripts (): string[] | null {
  if (named && !existsSync(folder)) throw new Error(`RAFT_CONFORMANCE names ${folder}, which does not exist. Correct or unset it.`)
  if (!existsSync(folder)) return null
  const paths = readdirSync(folder, { recursive: true, encoding: 'utf8' })
  return compared.map((name) => {
    const path = paths.find((each) => basename(each) === `${name}.txt`)
    if (path === undefined) throw new Error(`${folder} lacks ${name}.txt. To get it: ${downloadCommands.join(' && ')}`)
    return path
  })
}
