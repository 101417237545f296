import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { stripVTControlCharacters } from 'node:util'
import { test, type Test } from 'tap'
import { project } from '../support/project.ts'
import { tempDir } from '../support/temp-dir.ts'

/** Writes a program that reports the progress of a task, and returns its command. */
function programOf (t: Test, task: object, updates: readonly number[]): string {
  const path = join(tempDir(t), 'task.mjs')
  writeFileSync(path, `
    import { withProgress } from ${JSON.stringify(join(project, 'cli/terminal/progress.ts'))}
    const result = await withProgress(${JSON.stringify(task)}, async (update) => {
      for (const done of ${JSON.stringify(updates)}) update(done)
      return 'finished'
    })
    console.log(result)`)
  return `${process.execPath} --import=tsx ${path}`
}

/** Runs a command in a terminal and returns its output. */
function inTerminal (command: string, columns: number): string {
  const args = ['--quiet', '--return', '--command', `stty cols ${columns}; ${command}`, '/dev/null']
  return stripVTControlCharacters(execFileSync('script', args, { cwd: project, encoding: 'utf8' }))
}

test('shows the completed share, the rate and the remaining time on a terminal', (t) => {
  const output = inTerminal(programOf(t, { label: 'loading', unit: 'changes', total: 4000 }, [1000, 4000]), 200)
  t.match(output, /loading {3}█+░+ 25 % {2}1,000 of 4,000 changes, [\d,]+ changes\/s, \d+:\d\d left/)
  t.match(output, /█{30} 100 % {2}4,000 of 4,000 changes, [\d,]+ changes\/s\r\nfinished/)
  t.end()
})

test('shows sizes in binary units, and no remaining time if the total is unknown', (t) => {
  const output = inTerminal(programOf(t, { label: 'writing', unit: 'bytes', total: null }, [1536]), 200)
  t.match(output, /writing {3}1\.5 KiB, [\d.]+ \w+\/s\r/)
  t.notMatch(output, /left|%/)
  t.end()
})

test('fits the progress in one line of a narrow terminal', (t) => {
  const output = inTerminal(programOf(t, { label: 'loading', unit: 'changes', total: 4000 }, [1000, 4000]), 40)
  t.match(output, /loading/)
  t.strictSame(output.split(/[\r\n]+/).filter((line) => line.length >= 40), [])
  t.end()
})

test('shows nothing if standard error is not a terminal', (t) => {
  const command = programOf(t, { label: 'loading', unit: 'changes', total: 4000 }, [1000, 4000])
  t.equal(execFileSync('sh', ['-c', `${command} 2>&1`], { cwd: project, encoding: 'utf8' }), 'finished\n')
  t.end()
})
