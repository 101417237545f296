/* Ways in which a bad change harms a service. Each must end with the old value everywhere. */
import type { BadKind } from './kind.ts'

/** After 30 seconds without its canary, the trial moves to another instance, or starts again with one. */
const withMove = (size: number): number => Math.min(size, Math.ceil(size / 20) + 1)

export const badKinds = {
  hang: { name: 'that hangs an instance', web: { harm: 'hang', harmAfterMs: 1000 }, exposedMax: withMove },
  neverReady: { name: 'with which no probe passes', web: { harm: 'unready', warmUpMs: 0 }, exposedMax: () => 1 },
  laterUnready: { name: 'that breaks the probe after it has passed', web: { harm: 'unready', harmAfterMs: 500, warmUpMs: 0 } },
  noRestart: { name: 'that crashes without a restart', web: { harm: 'crash', restartMs: Infinity }, exposedMax: withMove },
  lateRejection: {
    name: 'that only the newest instance rejects',
    sizes: [2, 3, 40],
    exposedMax: (size) => size,
    async prepare (team) {
      await team.add(team.size - 1)
      await team.awaitReports()
      await team.add(1, { harm: 'reject' })
    },
  },
  sharedDefault: { name: 'to a default that crashes one service', isShared: true, web: { harm: 'crash', harmAfterMs: 300 } },
  slowCrash: { name: 'that crashes after three seconds', web: { harm: 'crash', harmAfterMs: 3000 } },
  goodbye: { name: 'that causes an exit with a goodbye', web: { harm: 'exit', harmAfterMs: 300, restartMs: 2000 } },
  crashAtStart: { name: 'that crashes each successor at its start', web: { harm: 'crash', harmAfterMs: 1500, harmAtStartMs: 0 } },
  crash: { name: 'that crashes instances with new names', web: { harm: 'crash', harmAtStartMs: 300 } },
  stableCrash: { name: 'that crashes instances with stable names', web: { harm: 'crash', harmAtStartMs: 300, hasStableName: true } },
  deletion: { name: 'that deletes a required key', isDeletion: true, web: { harm: 'crash', harmAfterMs: 300 } },
  failingCheck: { name: 'that only the health check notices', isChecked: true },
  failingListener: { name: 'that makes a listener throw', sizes: [1, 2, 3], web: { harm: 'throw' } },
  rejection: { name: 'after a rejection by the validator', web: { harm: 'reject' }, exposedMax: () => 1 },
} satisfies Record<string, BadKind>
