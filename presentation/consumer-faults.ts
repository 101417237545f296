import type { Fault } from './cluster-faults.ts'
import { conditionOf, conditionsIn, consumerName, type Condition, type Consumer, type ConsumerList } from '../model/consumer.ts'

/** A consumer that is late for longer is stuck. The alert rules have the same limit. */
const lateSecondsMax = 300
const namesMax = 3

/** Lists the problems of consumers. The texts contain names that readers have chosen, so escape them. */
export function findConsumerFaults (list: ConsumerList, noun = 'instance'): Fault[] {
  const { consumers, full = [] } = list
  const counts = conditionsIn(list)
  const inState = (wanted: Condition): Consumer[] => consumers.filter((each) => conditionOf(each) === wanted)
  const stuck = inState('late').filter(({ lagSeconds }) => lagSeconds > lateSecondsMax)
  const groups = [
    { total: counts.failed, listed: inState('failed'), what: 'failed', fix: 'Correct the values or the program, and start it again.' },
    { total: counts.rejected, listed: inState('rejected'), what: 'rejected a revision', fix: 'Correct the values, or undo the write.' },
    { total: counts.unready, listed: inState('unready'), what: 'become unready', fix: 'The readiness probe fails. Check the values and the log of the program.' },
    { total: stuck.length, listed: stuck, what: 'been late for more than 5 minutes', fix: 'Check the program and its reload.' },
    { total: counts.silent, listed: inState('silent'), what: 'stopped reporting', fix: 'The program may run with old values. Check its token and its network.' },
  ]
  const faults = groups.filter(({ total }) => total > 0).map(({ total, listed, what, fix }) => {
    const names = listed.slice(0, namesMax).map(consumerName)
    const examples = names.length === 0 ? '' : `: ${names.join(', ')}${total > names.length ? ' and others' : ''}`
    return {
      problem: `${total} ${total === 1 ? `${noun} has` : `${noun}s have`} ${what}${examples}.`,
      solution: `${fix} For details, run: changewell consumers`,
    }
  })
  return faults.concat(full.map((name) => ({
    problem: `Node ${name} has no room for more reports of ${noun}s.`,
    solution: 'Raise CHANGEWELL_CONSUMERS_MAX. To find a program with too many instances, run: changewell consumers',
  })))
}
