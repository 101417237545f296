/* Explains a verdict on standard error. */
import { stderr } from 'node:process'
import { count } from '../../lib/amounts.ts'
import { escapeLine } from '../../lib/escape-controls.ts'
import { consumerName } from '../../model/consumer.ts'
import type { Findings, Verdict } from '../../model/verdict/types.ts'
import { instanceNoun } from '../terminal/instance-noun.ts'

export interface Awaited {
  revision: number
  waitSeconds: number
  consumersMin: number
  isBaking: boolean
  isStrict: boolean
}

const noun = instanceNoun(stderr)
const listedMax = 20
const lostNodeAdvice = 'They may still run with the old values. ' +
  'Check the nodes with "changewell status". ' +
  'If a node is lost for good, remove it with "changewell member remove".'

/** Returns null if no consumer is known. */
export function progressOf (verdict: Verdict, revision: number): string | null {
  const { cause, running, expected, gaps } = verdict
  if (gaps.length > 0) return `The ${incompleteText(gaps)}`
  if (cause === 'incomplete') {
    return `The ${incompleteText(['Some were connected to a node that is down or has restarted.'])}`
  }
  if (expected === 0) return null
  const verb = running === 1 ? 'has' : 'have'
  return `${running} of ${count(expected, noun)} ${verb} applied revision ${revision}.`
}

export function warningsOf ({ result, ended, ignored }: Verdict): string[] {
  const warnings: string[] = []
  if (result === 'good' && ended.count > 0) {
    warnings.push(`${count(ended.count, noun)} ended during the wait:${findingsText(ended)}`)
  }
  if (ignored.count > 0) {
    const isUnwell = hasRejection(ignored) || hasUnready(ignored)
    const kind = isUnwell ? 'unwell' : 'silent or failed'
    warnings.push(`ignored ${count(ignored.count, `${kind} ${noun}`)}:${findingsText(ignored)}`)
  }
  return warnings
}

/** Says why a verdict is not good. */
export function failureOf (verdict: Verdict, awaited: Awaited): string {
  const { revision, consumersMin, isBaking, isStrict } = awaited
  const { cause, suspects, running } = verdict
  const consumers = count(suspects.count, noun)
  const list = suspectsText(suspects)
  switch (cause) {
    case 'rejected':
      return `${consumers} rejected revision ${revision}:${reasonsText(suspects)}`
    case 'failed':
      return `${consumers} failed with revision ${revision}:${reasonsText(suspects)}`
    case 'restarts':
      return `${consumers} did not stay up with revision ${revision}:${list}`
    case 'unready':
      return `${count(suspects.count, 'instance')} did not work with revision ${revision}:${list}`
    case 'vanished':
      return `${consumers} ended after revision ${revision}, and did not return:${list}`
    case 'lost': {
      const strictness = isStrict ? ', and --strict tolerates none' : ''
      return `${consumers} fell silent after revision ${revision}${strictness}:${list}`
    }
    case 'replaced': {
      const moment = isBaking ? 'before the end of --bake' : `before ${consumers} confirmed it`
      return `a later write or an expiry has replaced a value of revision ${revision} ${moment}:` +
        listOf(suspects.instances.map(consumerName), suspects.count)
    }
    case 'ended':
      return noneRunsText(suspects, revision)
    case 'too-few':
      return `--min-consumers requires ${count(consumersMin, noun)}, ` +
        `but the number with revision ${revision} is ${running}.`
  }
  if (cause === 'absent' && running === 0) return noneRunsText(suspects, revision) + list
  return timeoutText(verdict, awaited)
}

function noneRunsText (suspects: Findings, revision: number): string {
  if (hasUnready(suspects)) {
    return `no instance is ready with revision ${revision}:${findingsText(suspects)}`
  }
  const reason = hasRejection(suspects) ? 'reject other values' : 'have failed or ended'
  return `no ${noun} runs with revision ${revision}, because they ${reason}.`
}

function timeoutText ({ cause, suspects, gaps }: Verdict, awaited: Awaited): string {
  const { revision, waitSeconds, isBaking } = awaited
  if (suspects.count === 0) {
    const reason = gaps.length > 0 ? incompleteText(gaps) : 'time has ended.'
    return `cannot confirm revision ${revision}, because the ${reason}`
  }
  const goal = cause === 'starting' ? 'become ready with' : 'apply'
  const fault = isBaking
    ? `did not stay current after revision ${revision}`
    : `did not ${goal} revision ${revision} within ${waitSeconds} s`
  const note = gaps.length > 0 ? `\nThe ${incompleteText(gaps)}` : ''
  const advice = cause === 'incomplete' && gaps.length === 0 ? `\n${lostNodeAdvice}` : ''
  return `${count(suspects.count, noun)} ${fault}:${suspectsText(suspects)}${note}${advice}`
}

function incompleteText (gaps: string[]): string {
  return `list of ${noun}s is incomplete. ${gaps.join(' ')}`
}

function suspectsText ({ count, instances }: Findings): string {
  const lines = instances.map(({ problem, ...instance }) => {
    const doubt = problem.startsWith('rejects') ? ', possibly because of another write' : ''
    return `${consumerName(instance)}${doubt}: ${problem}`
  })
  return listOf(lines, count)
}

/** Omits the revision from each problem, because the sentence before the list names it. */
function reasonsText (suspects: Findings): string {
  return findingsText(suspects, (problem) => problem.replace(/^.*? revision \d+: /, ''))
}

function hasRejection ({ instances }: Findings): boolean {
  return instances.some(({ problem }) => problem.startsWith('rejects'))
}

function hasUnready ({ instances }: Findings): boolean {
  return instances.some(({ problem }) => /^is (not ready|starting)/.test(problem))
}

function findingsText (
  { count, instances }: Findings, shorten = (problem: string): string => problem
): string {
  return listOf(instances.map((each) => `${consumerName(each)}: ${shorten(each.problem)}`), count)
}

export function listOf (lines: string[], total = lines.length): string {
  const more = total > listedMax ? [`and ${total - listedMax} more`] : []
  return [...lines.slice(0, listedMax), ...more].map((line) => `\n  ${escapeLine(line)}`).join('')
}
