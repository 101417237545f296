const namesMax = 10

/** Returns the first names, such as `a, b and 3 more`. `total` includes the names that are not in the list. */
export function shortList (names: string[], total = names.length): string {
  return `${names.slice(0, namesMax).join(', ')}${total > namesMax ? ` and ${total - namesMax} more` : ''}`
}
