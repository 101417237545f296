import { ExplainedError } from '../../lib/explained-error.ts'
import { isSealed } from '../../model/sealed/format.ts'

/** For commands that change a part of a value. */
export function assertNotSealed (value: Buffer): void {
  if (isSealed(value)) throw new ExplainedError('the value is sealed, so only the whole value can be replaced. Run: changewell put --seal')
}
