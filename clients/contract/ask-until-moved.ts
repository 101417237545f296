import { waitFor } from '../../test/support/wait-for.ts'

/** Repeats the request for a move as a node does, because an attempt can time out on a busy machine. */
export async function askUntilMoved (ask: () => void, hasMoved: () => boolean): Promise<void> {
  await waitFor(async () => {
    ask()
    return waitFor(hasMoved, 'the end of the old stream', 3).then(() => true, () => false)
  }, 'the move')
}
