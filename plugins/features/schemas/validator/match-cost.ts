const atom = String.raw`\\[dw]|\[(?:[^\\\]]|\\.)*\]`
const separator = String.raw`[-_/,:]|\\[./]`
const repeat = String.raw`[*+]|\{\d+,?\d*\}`

/** A repeated group such as `(-[a-z]+)*` or `(\d+\.){3}`. */
const separatedGroup = new RegExp(
  String.raw`^\((?:\?:)?(?:(${separator})(${atom})(?:${repeat})|(${atom})(?:${repeat})(${separator}))\)(?:${repeat})`)

/**
 * Returns a function that gives an upper bound for the steps in which a regular expression tests a text of a given
 * length. V8 backtracks, so each choice in the expression multiplies the steps. The bound is infinite if the choices
 * can repeat, or if the expression is slow to compile.
 */
export function matchCostOf (source: string): (length: number) => number {
  if (source.length > 200 || /\\[pPk1-9]/.test(source)) return () => Infinity
  let [choices, repeats, depth] = [1, 0, 0]
  let isAnchored = source.startsWith('^')
  for (let rest = source; rest !== '';) {
    const group = separatedGroup.exec(rest)
    let token = /^(?:\\[^]|\[(?:[^\\\]]|\\[^])*\]|\(\?|\{\d+\}|[^])/.exec(rest)![0]
    // If only the separator can end a repetition, the group has as many choices as one repeated character.
    if (group !== null && !new RegExp(group[2] ?? group[3]!).test((group[1] ?? group[4]!).at(-1)!)) {
      token = group[0]
      repeats++
    } else if (token.startsWith('(')) depth++
    else if (token === ')') {
      if (/^\)[*+{]/.test(rest)) return () => Infinity
      depth--
    } else if (token === '*' || token === '+' || token === '{') repeats++
    else if (token === '?' || token === '|') choices *= 2
    if (token === '|' && depth === 0) isAnchored = false
    rest = rest.slice(token.length)
  }
  if (!isAnchored) repeats++
  // The repetitions share the characters of the text: (length + repeats) choose repeats. A lookaround reads them again.
  const isShared = !/\(\?<?[=!]/.test(source)
  return (length) => {
    let paths = choices
    for (let count = 1; count <= repeats; count++) paths *= isShared ? (length + count) / count : length + 1
    return paths * (length + source.length)
  }
}
