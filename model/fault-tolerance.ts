/** A member of the cluster, and its response to a health check. */
export interface CheckedMember {
  id: string
  role: string
  state: string
  /** Null if the member has not responded. */
  health: { checks: Record<string, string> } | null
}

/** A node that fails one of these checks cannot store a write, or cannot accept it as the leader. */
const writeChecks = ['raft', 'disk', 'clock-jump']

/**
 * Returns how many more voters can fail while writes continue: the working voters minus the majority. While a voter is
 * losing its vote, the result also holds for the cluster without it.
 *
 * @returns null without a working leader and a working majority
 */
export function faultToleranceOf (leader: string | null, members: readonly CheckedMember[]): number | null {
  const voters = members.filter(hasVote)
  const hasLeader = voters.some((voter) => voter.id === leader && works(voter))
  if (!hasLeader || spareOf(voters) < 0) return null
  const staying = voters.filter(({ role, state }) => role === 'voter' && state === 'voter')
  return Math.max(0, Math.min(spareOf(voters), spareOf(staying)))
}

/** A voter that is leaving counts for the majority until its removal is complete. */
export function hasVote ({ role, state }: Pick<CheckedMember, 'role' | 'state'>): boolean {
  return state === 'voter' || (state === 'leaving' && role === 'voter')
}

function spareOf (voters: readonly CheckedMember[]): number {
  const majority = Math.floor(voters.length / 2) + 1
  return voters.filter(works).length - majority
}

function works ({ health }: CheckedMember): boolean {
  return health !== null && writeChecks.every((name) => (health.checks[name] ?? 'ok') === 'ok')
}
