/*
 * Runs one bundled test file in this process. Arguments: the bundle of tap, and that of the file.
 *
 * If the root test has a teardown handler, tap ends it as soon as no test is running, even during an `await` at the top
 * level. It then prints later failures, but no longer changes the result. Here, the root test ends after the last
 * line of its file, and the exit status counts each failure until the process ends.
 */
import { pathToFileURL } from 'node:url'

// Tap and the tests see the file as the main script.
const [, tapBundle] = process.argv.splice(1, 2)
const { default: root } = await import(pathToFileURL(tapBundle))
// `after` does the same, without the early end.
root.teardown = root.after

let hasRunLastLine = false
process.on('exit', () => {
  if (!hasRunLastLine) console.error('The file has not run to its last line. Look for an error, an endless await, or process.exit().')
  if (!hasRunLastLine || root.results === undefined || !root.passing()) process.exitCode ||= 1
})

try {
  await import(pathToFileURL(process.argv[1]))
  hasRunLastLine = true
  root.end()
} catch (error) {
  root.threw(error instanceof Error ? error : new Error(String(error)))
}
