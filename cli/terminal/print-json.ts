import { stdout } from 'node:process'

export function printJson (value: unknown): void {
  stdout.write(`${JSON.stringify(value)}\n`)
}
