import { stderr, stdout } from 'node:process'
import type { Command } from 'commander'
import { count, shortList } from '../../../lib/amounts.ts'
import type { ProposalSummary, RolloutDetails, RolloutPage } from '../../../presentation/responses.ts'
import { exposureText } from '../../../presentation/caught.ts'
import { resultCountsText, resultText, subjectOf, type ShownResults } from '../../../presentation/program-results.ts'
import { alarmOf, alarmSentences, expectText, trafficSentences, type Alarm } from '../../../presentation/requests.ts'
import { authorText } from '../../../presentation/author-text.ts'
import { commitText, withCommitLink } from '../../../presentation/commit-text.ts'
import { isInWaves, returningText } from '../../../presentation/rollout-progress.ts'
import { escapeLine } from '../../../lib/escape-controls.ts'
import { isRolling } from '../../../model/proposal-record.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { callOnce, isRejection, openCall } from '../../api/call.ts'
import { explainOldNode } from '../../api/old-node.ts'
import { findReachedRollouts, readRoots, type Get } from '../../api/tenant-rollouts.ts'
import { durationOption } from '../../options/duration.ts'
import { idArgument } from '../../options/arguments.ts'
import { addNodeCommand, type NodeOptions } from '../../options/node-options.ts'
import { instanceNoun } from '../../terminal/instance-noun.ts'
import { printJson } from '../../terminal/print-json.ts'
import { printRows } from '../../terminal/print-rows.ts'
import { printWarning } from '../../terminal/print-warning.ts'
import { describeReachedRollout } from '../../writes/reached-rollout-text.ts'
import { consumersText, currentStage, eventText, programsTable, requestsTable } from '../../terminal/rollout-text.ts'
import { table } from '../../terminal/table.ts'
import { durationText, timeText } from '../../terminal/time.ts'
import { rolloutExitCodes, waitForRollout } from '../../writes/wait-for-rollout.ts'
import { addDefaultStages } from './default-stages.ts'
import { describeChanges, stateText, visibleLine } from '../../writes/describe-proposal.ts'
import { readProposal } from '../../writes/read-proposal.ts'
import { readStartingLines } from '../../writes/starting-consumers.ts'

const decisions = {
  pause: 'Stop the time of a rollout until you resume it. A failure still aborts it.',
  resume: 'Continue a rollout that a person or a restore has paused',
  abort: 'End a rollout, and take its values back from all instances',
  finish: 'Apply a rollout to all instances now, without its remaining stages',
}

export default function rollouts (command: Command): void {
  command
    .description('Shows and controls rollouts. To start one, write to a protected tenant, or add --stages to a command that writes.')
    .addHelpText('afterAll', `
Examples:
  id=$(changewell put acme/production/env WORKERS 8 --stages 5%:10m,25%:30m)
  changewell rollouts acme
  changewell rollouts wait "$id" --timeout 1h
  changewell rollouts abort "$id" -m 'Latency has doubled'`)

  addNodeCommand(command, 'list', 'List the rollouts that have not ended, with their stage, its instances and the time left', true)
    .argument('[tenant]', 'Name of a tenant. Includes its child tenants.')
    .option('--all', 'Also list the rollouts that have ended')
    .action(list)
  addNodeCommand(command, 'show', 'Show the changes, the stages, the instances and the events of a rollout').addArgument(idArgument('rollout')).action(show)
  addNodeCommand(command, 'wait', 'Wait until a rollout has ended, and print its revision. Also waits for the approval of a proposal with stages.')
    .addArgument(idArgument('rollout'))
    .addOption(durationOption('--timeout <duration>', 'Stop waiting after this time. The rollout continues.', [0, 100]))
    .addHelpText('after', `
Exit codes:
  0  The rollout was applied.
  ${rolloutExitCodes.notApplied}  The rollout was aborted or undone, or its proposal can no longer be approved.
  ${rolloutExitCodes.unknown}  The result is unknown, for example after --timeout.`)
    .action(async (id: number, { url, json, timeout }: NodeOptions & { timeout?: number }) => {
      const rollout = await waitForRollout({ url, id, seconds: timeout })
      if (rollout.verdict?.result === 'good') stderr.write(`${escapeLine(rollout.verdict.summary)}.\n`)
      if (json) printJson(rollout)
      else stdout.write(`revision ${rollout.revision}\n`)
    })
  for (const [decision, description] of Object.entries(decisions)) {
    addNodeCommand(command, decision, description)
      .addArgument(idArgument('rollout'))
      .option('-m, --message <text>', 'Give the reason')
      .action(async (id: number, { url, json, message }: NodeOptions & { message?: string }) => {
        const alarm = decision === 'finish' ? await readAlarm(url, id) : undefined
        const rollout = await request<ProposalSummary>(url, 'POST', `/rollouts/${id}/${decision}`, { reason: message })
          .catch(async (error: unknown) => refuseHidden(id, await describeHidden(url, id, error)))
        if (json) printJson(rollout)
        else stdout.write(`rollout ${id}: ${stateText(rollout)}\n`)
        if (alarm !== undefined && rollout.state === 'applied') warnOfAlarm(alarm, id)
        if (rollout.returning === undefined) return
        stderr.write(`The cluster is ${returningText(rollout.returning)}. To follow this, run: changewell rollouts wait ${id}\n`)
      })
  }
  addDefaultStages(command)
}

/** A finished rollout forgets its alarm, so call this before. The decision itself reports any error. */
function readAlarm (url: string, id: number): Promise<Alarm | undefined> {
  return request<RolloutDetails>(url, 'GET', `/rollouts/${id}`).then(alarmOf, () => undefined)
}

function warnOfAlarm (alarm: Alarm, id: number): void {
  printWarning(`the change is stored despite an alarm. For the result, run: changewell rollouts wait ${id}`)
  for (const sentence of alarmSentences(alarm)) stderr.write(`${escapeLine(sentence)}\n`)
}

async function list (tenant: string | undefined, { url, json, all }: NodeOptions & { all?: true }): Promise<void> {
  const query = new URLSearchParams({ ...all && { all: 'true' }, ...tenant !== undefined && { tenant } })
  const found: Array<ProposalSummary | RolloutDetails> = []
  for (;;) {
    const page = await request<RolloutPage>(url, 'GET', `/rollouts?${query}`)
    // Only the details have the consumers.
    for (const each of page.rollouts) found.push(isRolling(each) ? await request<RolloutDetails>(url, 'GET', `/rollouts/${each.id}`) : each)
    if (page.next === null) break
    query.set('before', String(page.next))
  }
  const roots = await readRoots(getter(url))
  const tenants = tenant === undefined ? roots ?? [] : [tenant]
  const reaching = await findReachedRollouts(getter(url), tenants, { since: new Date().toISOString() })
  const others = reaching.filter((other) => isRolling(other) && !found.some(({ id }) => id === other.id))
  const subject = roots === null ? 'No rollout' : 'No rollout that you can read'
  if (json) printJson({ rollouts: found })
  else if (found.length > 0) printRows(['ID', 'STATE', 'TENANTS', 'STAGE', 'INSTANCES', 'LEFT', 'NOTE'], found.map(rowOf))
  else if (others.length === 0) stderr.write(all ? `${subject} has started.\n` : `${subject} is running. To list those that have ended, add --all.\n`)
  for (const other of others) {
    stderr.write(`A rollout of other tenants reaches ${escapeLine(shortList(other.tenants))}:\n${describeReachedRollout(other)}`)
  }
}

function rowOf (rollout: ProposalSummary | RolloutDetails): string[] {
  const { id, state, tenants, stages = [], reason, message } = rollout
  const stage = currentStage(stages)
  const waves = isInWaves(rollout) ? 'waves' : ''
  const position = stage === undefined ? waves : `${stage.ring} (${stages.findIndex((each) => each === stage) + 1}/${stages.length})`
  const counted = 'events' in rollout ? currentStage(rollout.stages) : undefined
  const secondsLeft = stages.reduce((sum, each) => sum + each.secondsLeft, 0)
  const left = isRolling(rollout) ? durationText(secondsLeft) : ''
  const consumers = counted === undefined ? '' : consumersText(counted)
  return [String(id), state, tenants.join(','), position, consumers, left, visibleLine(reason ?? message ?? '')]
}

async function show (id: number, { url, json }: NodeOptions): Promise<void> {
  const rollout = await request<RolloutDetails>(url, 'GET', `/rollouts/${id}`).catch((error: unknown) => describeHidden(url, id, error))
  if (typeof rollout === 'string') {
    if (json) refuseHidden(id, rollout)
    stdout.write(rollout)
    return void stderr.write('Its values, stages and events are visible only to the readers of all its tenants.\n')
  }
  if (json) return printJson(rollout)
  const { changeCount, unstaged = 0, tenants, author, approver, message, stages, events, gaps } = rollout
  const { isWatched, verdict, programs = [], results, requests = [] } = rollout
  const facts = {
    state: stateText(rollout),
    progress: progressText(rollout),
    canaries: rollout.exposure && exposureText(rollout.exposure),
    'last write': isWatched ? 'being watched' : rollout.state === 'applied' ? verdict && `${verdict.result}: ${verdict.summary}` : undefined,
    requests: (rollout.state === 'applied' && trafficSentences(requests).join(' ')) || undefined,
    expected: expectText(rollout.expect),
    changes: `${changeCount} in ${tenants.join(', ')}`,
    'not staged': unstaged === 0 ? undefined : `${count(unstaged, 'change')}, only in the last write`,
    author: authorText(author, rollout),
    approver,
    commit: withCommitLink(commitText(rollout), rollout)?.replace('commit ', ''),
    message,
  }
  const factRows = Object.entries(facts).flatMap(([name, text]) => (
    text === undefined ? [] : [[name, visibleLine(text)]]))
  const stageRows = stages.map((stage) => {
    const left = isRolling(rollout) ? durationText(stage.secondsLeft) : ''
    const isStopped = stage === currentStage(stages) && rollout.state !== 'running'
    const state = isStopped ? rollout.state : stage.state
    return [stage.ring, state, durationText(stage.seconds), left, stage.check ?? '', consumersText(stage)]
  })
  const stageHeading = stages.some(({ percent }) => percent !== undefined) ? 'STAGE' : 'RING'
  const countHeading = `${instanceNoun(stdout)}s`.toUpperCase()
  const starting = await readStartingLines(await openCall(url), rollout)
  stdout.write([
    table(factRows),
    describeChanges((await readProposal(url, id)).proposal),
    table([[stageHeading, 'STATE', 'TIME', 'LEFT', 'CHECK', countHeading], ...stageRows]),
    ...programs.length === 0 ? [] : [programsTable(programs)],
    ...results?.programs.length ? [resultsTable(results)] : [],
    ...requests.length === 0 ? [] : [requestsTable(requests)],
    ...starting.length === 0 ? [] : [starting.map(({ line }) => `${line}\n`).join('')],
    table(events.map((event) => [timeText(event.timestamp), eventText(event)])),
  ].join('\n'))
  if (gaps.length > 0) printWarning(`${instanceNoun(stderr)}s can be missing. ${gaps.join(' ')}`)
}

function resultsTable (results: ShownResults): string {
  const rows = results.programs.map((each) => [visibleLine(subjectOf(each)), resultText(each)])
  return `Results: ${resultCountsText(results)}\n${table(rows)}`
}

function progressText (rollout: ProposalSummary): string | undefined {
  if (rollout.returning !== undefined) return returningText(rollout.returning)
  return isInWaves(rollout) ? 'the stages are over, and the other instances follow in waves' : undefined
}

/** Describes the part of a rollout that reaches the caller. Throws `error` unless the rollout is only hidden. */
async function describeHidden (url: string, id: number, error: unknown): Promise<string> {
  if (!isRejection(error, 'PROPOSAL_NOT_FOUND')) throw error
  const [rollout] = await findReachedRollouts(getter(url), await readRoots(getter(url)) ?? [], { id: String(id) })
  // An approved proposal can be applied without a rollout.
  if (rollout === undefined || (rollout.needsApproval && !isRolling(rollout) && rollout.state !== 'aborted')) throw error
  return describeReachedRollout(rollout)
}

function refuseHidden (id: number, description: string): never {
  stderr.write(description)
  throw new ExplainedError(`this command needs the role read on all tenants of rollout ${id}.`)
}

function getter (url: string): Get {
  return (path) => callOnce(url, 'GET', path)
}

async function request<Body> (url: string, method: 'GET' | 'POST', path: string, body?: object): Promise<Body> {
  return await callOnce<Body>(url, method, path, body).catch(explainOldNode('rollouts'))
}
