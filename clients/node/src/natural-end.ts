const tasks = new Set<() => void>()

function onBeforeExit (code: number): void {
  if (code === 0) for (const task of tasks) task()
}

/**
 * Runs a task whenever the process has no more work and its exit code is 0. A crash, a signal and `process.exit()` do
 * not run it. All tasks share one listener, because Node.js warns about more than ten.
 *
 * @returns a function that removes the task
 */
export function onNaturalEnd (task: () => void): () => void {
  if (tasks.size === 0) process.on('beforeExit', onBeforeExit)
  tasks.add(task)
  return () => {
    if (tasks.delete(task) && tasks.size === 0) process.off('beforeExit', onBeforeExit)
  }
}
