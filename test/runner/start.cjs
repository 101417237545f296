/*
 * Runs one test file in this process. Arguments: the bundle of tap, the bundle of the tests, `save` if this process
 * extends their bytecode, and the file.
 *
 * If the root test has a teardown handler, tap ends it as soon as no test is running, even during an `await` at the top
 * level. It then prints later failures, but no longer changes the result. Here, the root test ends after the last
 * line of its file, and the exit status counts each failure until the process ends.
 */
const loadScript = require('./load-script.cjs')

// The programs that tests start get the same options as this process. `process.argv0` is Node.js itself.
process.execPath = process.env.TEST_NODE

// Tap and the tests see the file as the main script.
const [, tapBundle, testsBundle, mode] = process.argv.splice(1, 4)
globalThis.tapExports = loadScript(tapBundle, mode === 'save')
const { default: root } = globalThis.tapExports
// `after` does the same, without the early end.
root.teardown = root.after

let hasRunLastLine = false
process.on('exit', () => {
  if (!hasRunLastLine) console.error('The file has not run to its last line. Look for an error, an endless await, or process.exit().')
  if (!hasRunLastLine || root.results === undefined || !root.passing()) process.exitCode ||= 1
})

loadScript(testsBundle, mode === 'save')
globalThis.testFiles[process.argv[1]]().then(() => {
  hasRunLastLine = true
  root.end()
}).catch((error) => root.threw(error instanceof Error ? error : new Error(String(error))))
