/** Returns true if the command in these arguments can need a module that changewell.mjs lacks. */
export function usesPackage (args: readonly string[]): boolean {
  const name = args.find((word) => word !== 'help' && !word.startsWith('-')) ?? ''
  return ['serve', 'demo', 'cluster', 'docs', 'restore', 'recover', 'load', 'controller', 'completion'].includes(name)
}
