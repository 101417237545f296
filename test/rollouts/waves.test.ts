import t from 'tap'
import { nextWave, quarterOf, type Goal, type Size } from '../../model/rollout/waves.ts'
import fc, { holds } from '../support/fast-check.ts'

/** @param text such as `4 1+ ~2`: the sizes of the programs, with a plus for each spare, and a tilde if cheap */
function programsOf (text: string): Size[] {
  return text.split(' ').map((word) => ({
    size: parseInt(word.replace('~', '')), spares: word.split('+').length - 1, picked: 0, isCheap: word.startsWith('~'),
  }))
}

/** Returns the counts of each wave. An exclamation mark follows the long ones. */
function play (programs: Size[], goal: Goal, hasPassed = false): string[] {
  const waves: string[] = []
  const next = () => nextWave(programs, goal, hasPassed)
  for (let wave = next(); wave !== null; wave = next()) {
    for (const [at, program] of programs.entries()) program.picked += wave.counts[at]!
    waves.push(wave.counts.join('') + (wave.isLong ? '!' : ''))
  }
  return waves
}

t.test('holds the first instance for long only if other programs follow', async (t) => {
  t.strictSame(play(programsOf('2 8 4'), 25), ['010!', '101', '010'])
  t.strictSame(play(programsOf('8'), 25), ['1', '1'])
})

t.test('tries each cheap program before a protected one', async (t) => {
  t.strictSame(play(programsOf('8 8 ~1 ~2'), 5), ['0001!', '0010!', '1100'])
  t.strictSame(play(programsOf('~2 ~8'), 5), ['01!', '10'], 'without a protection')
})

t.test('counts the programs with one instance as one program', async (t) => {
  const programs = programsOf('1 1 1 1 1 1 1 1')
  t.strictSame(play(programs, 5), ['10000000!'])
  t.strictSame(play(programs, 50), ['01100000', '00010000'])
  t.strictSame(play(programs, 'rest'), ['00001100', '00000011!'])
})

t.test('holds the first of many single instances for long only if no stage has passed', async (t) => {
  t.strictSame(play(programsOf('1 1 1'), 'rest'), ['100!', '010', '001!'])
  t.strictSame(play(programsOf('1 1 1'), 'rest', true), ['100', '010', '001!'])
  t.strictSame(play(programsOf('2 1'), 'rest', true), ['10!', '10', '01!'])
})

t.test('starts with one spare, and gives all others the trial in the first stage', async (t) => {
  t.strictSame(play(programsOf('1+ 1+ 1+'), 5), ['100!', '011'])
  t.strictSame(play(programsOf('8 1 1+ 2++'), 5), ['0010!', '1002'])
  t.strictSame(play(programsOf('3+++'), 5), ['1', '2'])
  t.strictSame(play(programsOf('1+ ~2'), 5), ['01!', '10'], 'after the cheap programs')
})

t.test('leaves at most a quarter of new processes to the last write', async (t) => {
  t.strictSame(play([{ size: 8, picked: 6, isCheap: false }], 'newcomers'), [])
  t.strictSame(play([{ size: 8, picked: 5, isCheap: false }], 'newcomers'), ['1'])
})

t.test('reaches all processes, and at most a quarter of a program at a time', async (t) => {
  const program = fc.record({ size: fc.nat(12), picked: fc.constant(0), isCheap: fc.boolean() })
  await holds(t, fc.property(fc.array(program), fc.integer({ min: 1, max: 100 }), (programs, percent) => {
    for (const goal of [percent, 'rest'] as const) {
      for (let wave = nextWave(programs, goal); wave !== null; wave = nextWave(programs, goal)) {
        for (const [at, each] of programs.entries()) {
          if (wave.counts[at]! > quarterOf(each.size)) return false
          each.picked += wave.counts[at]!
        }
      }
    }
    return programs.every(({ size, picked }) => picked === size)
  }))
})
