import { setTimeout as sleep } from 'node:timers/promises'

export type Answer = 'pass' | 'false' | 'throw' | 'garble' | 'slow' | 'hang'

/** A probe whose answers the suite sets: see clients/contract/README.md. */
export class FakeProbe {
  calls = 0
  #answers: Answer[]
  #resume = (): void => {}

  constructor (answers: Answer[]) {
    this.#answers = answers
  }

  answer (answers: Answer[]): number {
    this.#answers = answers
    this.#resume()
    return this.calls
  }

  async check (): Promise<boolean> {
    this.calls++
    const answer = this.#answers.length > 1 ? this.#answers.shift() : this.#answers[0]
    if (answer === 'throw') throw new Error('cannot reach the database')
    if (answer === 'garble') throw new Error('cannot parse \ud83d')
    if (answer === 'slow') await sleep(1000)
    if (answer === 'hang') await new Promise<void>((resolve) => { this.#resume = resolve })
    return answer !== 'false'
  }
}
