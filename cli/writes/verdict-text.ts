/* Explains a verdict on a terminal. */
import { count } from '../../lib/amounts.ts'
import { escapeLine } from '../../lib/escape-controls.ts'
import { consumerName } from '../../model/consumer.ts'
import type { Findings, Verdict } from '../../model/verdict/types.ts'

export interface Awaited {
  revision: number
  waitSeconds: number
  consumersMin: number
  isBaking: boolean
  isStrict: boolean
}

const listedMax = 20

/** Returns null if no consumer is known. */
export function progressOf ({ cause, running, expected, gaps }: Verdict, revision: number): string | null {
  if (gaps.length > 0) return `The list of consumers is incomplete. ${gaps.join(' ')}`
  if (cause === 'incomplete') return 'The list of consumers is incomplete. Some were connected to a node that is down or has restarted.'
  if (expected === 0) return null
  return `${running} of ${count(expected, 'consumer')} ${running === 1 ? 'has' : 'have'} applied revision ${revision}.`
}

export function warningsOf ({ result, ended, ignored }: Verdict): string[] {
  return [
    result === 'good' && ended.count > 0 && `${count(ended.count, 'consumer')} ended during the wait:${findingsText(ended)}`,
    ignored.count > 0 && `ignored ${count(ignored.count, `${hasRejection(ignored) ? 'unwell' : 'silent or failed'} consumer`)}:${findingsText(ignored)}`,
  ].filter((text) => text !== false)
}

/** Says why a verdict is not good. */
export function failureOf (verdict: Verdict, awaited: Awaited): string {
  const { revision, waitSeconds, consumersMin, isBaking, isStrict } = awaited
  const { cause, suspects, gaps, running } = verdict
  const consumers = count(suspects.count, 'consumer')
  const list = listOf(suspects.instances.map(({ problem, ...instance }) => (
    `${consumerName(instance)}${problem.startsWith('rejects') ? ', possibly because of another write' : ''}: ${problem}`)), suspects.count)
  const ended = `no consumer runs with revision ${revision}, because they ${hasRejection(suspects) ? 'reject other values' : 'have failed or ended'}.`
  const incomplete = `list of consumers is incomplete. ${gaps.join(' ')}`
  switch (cause) {
    case 'rejected':
    case 'failed': {
      const reasons = findingsText(suspects, (problem) => problem.replace(/^.*? revision \d+: /, ''))
      return `${consumers} ${cause === 'failed' ? 'failed with' : 'rejected'} revision ${revision}:${reasons}`
    }
    case 'restarts': return `${consumers} did not stay up with revision ${revision}:${list}`
    case 'vanished': return `${consumers} ended after revision ${revision}, and did not return:${list}`
    case 'lost': return `${consumers} fell silent after revision ${revision}${isStrict ? ', and --strict tolerates none' : ''}:${list}`
    case 'replaced': {
      const moment = isBaking ? 'before the end of --bake' : `before ${consumers} confirmed it`
      return `a later write or an expiry has replaced a value of revision ${revision} ${moment}:` +
        listOf(suspects.instances.map(consumerName), suspects.count)
    }
    case 'ended': return ended
    case 'too-few': return `--min-consumers requires ${count(consumersMin, 'consumer')}, but the number with revision ${revision} is ${running}.`
  }
  if (cause === 'absent' && running === 0) return `${ended}${list}`
  if (suspects.count === 0) return `cannot confirm revision ${revision}, because the ${gaps.length > 0 ? incomplete : 'time has ended.'}`
  const verb = isBaking ? `did not stay current after revision ${revision}` : `did not apply revision ${revision} within ${waitSeconds} s`
  return `${consumers} ${verb}:${list}${gaps.length > 0 ? `\nThe ${incomplete}` : ''}`
}

function hasRejection ({ instances }: Findings): boolean {
  return instances.some(({ problem }) => problem.startsWith('rejects'))
}

function findingsText ({ count, instances }: Findings, shorten = (problem: string): string => problem): string {
  return listOf(instances.map((each) => `${consumerName(each)}: ${shorten(each.problem)}`), count)
}

export function listOf (lines: string[], total = lines.length): string {
  const more = total > listedMax ? [`and ${total - listedMax} more`] : []
  return [...lines.slice(0, listedMax), ...more].map((line) => `\n  ${escapeLine(line)}`).join('')
}
