/* The conditions of Spring Boot's documents. Source: the Javadoc of org.springframework.core.env.Profiles.of */

/** Returns true if a document applies with these active profiles. */
export type Condition = (active: string[]) => boolean

const name = /[^\s!&|(),]+/g

/** Returns the profiles that an expression names. */
export function profilesIn (expression: string): string[] {
  return expression.match(name) ?? []
}

/** Parses alternatives such as `a & !(b | c)`, separated by commas. Returns null if one is invalid. */
export function parseCondition (expressions: string): Condition | null {
  const conditions = expressions.split(',').map(parseExpression)
  return conditions.includes(null) ? null : (active) => conditions.some((holds) => holds!(active))
}

function parseExpression (expression: string): Condition | null {
  const tokens = expression.match(new RegExp(`${name.source}|\\S`, 'g')) ?? []
  function operand (): Condition | null {
    const token = tokens.shift() ?? ')'
    if (token === '!') {
      const holds = operand()
      return holds && ((active) => !holds(active))
    }
    if (token !== '(') return '&|)'.includes(token) ? null : (active) => active.includes(token)
    const holds = operands()
    return tokens.shift() === ')' ? holds : null
  }
  // Spring needs parentheses between different operators.
  function operands (): Condition | null {
    const found = [operand()]
    const operator = tokens[0] === '&' ? '&' : '|'
    while (tokens[0] === operator) {
      tokens.shift()
      found.push(operand())
    }
    if (found.includes(null)) return null
    return (active) => operator === '&' ? found.every((holds) => holds!(active)) : found.some((holds) => holds!(active))
  }
  const condition = tokens.length > 200 ? null : operands()
  return tokens.length === 0 ? condition : null
}
