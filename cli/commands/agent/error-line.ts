/** Lines of a stack trace, or around one, that say nothing about the cause. */
const frame = new RegExp([
  /^\s+(at |File "|from |\.\.\. \d+ )|^\t|^\s*[\^~]+$|^[^\p{L}]*$/u,
  /^Node\.js v\d/,
  /^(Traceback \(|During handling of|The above exception)/,
  /^(goroutine \d+ |created by |exit status \d|\[signal )|^[\w./-]+(\.\(\S+\))?[\w.[\]]*\(.*\)$/,
].map(({ source }) => source).join('|'), 'u')

/** The first line of an uncaught error in Node.js, Java and Go, and its last line in Python. */
const exception = /(Error|Exception)( \[\w+\])?(: |$)|^(panic|fatal error): |^(\w+\.)+[A-Z]\w+: /

const severe = /\b(error|fatal|critical|emerg|panic)\b/i

/** An error is probably unrelated if the program has logged more lines after it. */
const linesMax = 10

/** The stored reason of an abort has 250 characters, and starts with the name of the instance. */
const lengthMax = 300

/** Returns the line of error output that most likely says why a program has failed, or an empty text. */
export function errorLine (output: string): string {
  const all = output.split(/[\r\n]+/).map((line) => line.slice(0, 4 * lengthMax)).filter((line) => !frame.test(line))
  // Indented lines are source code, or the properties of an error.
  const unindented = all.filter((line) => /^\S/.test(line))
  const lines = (unindented.length > 0 ? unindented : all).slice(-linesMax)
  const thrown = lines.findLastIndex((line) => exception.test(line))
  const logged = lines.findLastIndex((line) => severe.test(line))
  // A program can survive an exception, and a server can log the exception of a worker before its own end.
  const found = [lines[thrown], logged > thrown ? lines[logged] : undefined].filter((line) => line !== undefined)
  const text = (found.length > 0 ? found : lines.slice(-1)).join('; ')
  const characters = [...text.replace(/^(Exception in thread ".*?"|Caused by:) /, '').replace(/[\s\p{Cc}]+/gu, ' ').trim()]
  return characters.length > lengthMax ? `${characters.slice(0, lengthMax).join('')}...` : characters.join('')
}
