import { stderr, stdout } from 'node:process'
import type { Command } from 'commander'
import { isUncertain, ChangewellError } from '../../../clients/node/src/error.ts'
import { count } from '../../../lib/amounts.ts'
import type {
  ProposalDetails, ProposalEffects, ProposalPage, ProposalSummary, Submitted,
} from '../../../presentation/responses.ts'
import { authorText } from '../../../presentation/author-text.ts'
import { reviewWarnings } from '../../../presentation/review.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { jsonWith, type RawJson } from '../../../model/json/raw-json.ts'
import { isRolling } from '../../../model/proposal-record.ts'
import { callOnce } from '../../api/call.ts'
import { explainMissingErasure } from '../../api/old-node.ts'
import { idArgument, messageOption } from '../../options/arguments.ts'
import { sendExpected } from '../../api/send-expected.ts'
import { expectOption } from '../../options/expect.ts'
import { addNodeCommand, type NodeOptions } from '../../options/node-options.ts'
import { confirm } from '../../terminal/confirm.ts'
import { printJson } from '../../terminal/print-json.ts'
import { printRows } from '../../terminal/print-rows.ts'
import { printWarning } from '../../terminal/print-warning.ts'
import { describeProposal, stateText, visibleLine, withTexts } from '../../writes/describe-proposal.ts'
import { undoHint } from '../../writes/listed-changes.ts'
import { readProposal } from '../../writes/read-proposal.ts'
import { explainSubmission, type SubmitOptions } from '../../api/post-write.ts'
import { addWaitOptions, type WaitOptions } from '../../writes/wait.ts'
import { sendWrite } from '../../writes/send-write.ts'
import { stagesOption } from '../../writes/write-options.ts'
import type { Outcome } from '../../api/write-plan.ts'

interface DecisionOptions extends NodeOptions {
  message?: string
}

interface ApproveOptions extends DecisionOptions, WaitOptions {
  plan?: string
  yes?: true
}

interface Review {
  proposal: ProposalDetails<RawJson>
  /** The proposal as JSON. */
  text: string
  effects: ProposalEffects | undefined
}

const closings = {
  reject: 'Close a proposal without a change',
  withdraw: 'Close your own proposal without a change',
}

export default function proposals (command: Command): void {
  command
    .description('Shows, approves and rejects proposals. To make one, add --propose to a command that writes.')
    .addHelpText('afterAll', `
Examples:
  changewell promote acme/staging acme/production --propose -m 'Release 42'
  changewell proposals acme
  changewell proposals show 17
  changewell proposals approve 17 --yes --wait 60s
  changewell proposals reject 17 -m 'The pool is too small'
  changewell proposals erase 17 --yes`)

  const add = (name: string, description: string): Command => (
    addNodeCommand(command, name, description).addArgument(idArgument('proposal')))
  addNodeCommand(command, 'list', 'List the proposals that have not ended', true)
    .argument('[tenant]', 'Name of a tenant. Includes its child tenants.')
    .option('--all', 'Also list the proposals that have ended')
    .action(list)
  add('show', 'Show the changes of a proposal, the effective values, warnings and checks, and the tenants and instances that it reaches').action(show)
  addWaitOptions(add('approve', 'Show the proposal of another person, then apply it or start its rollout'))
    .option('--plan <plan>', 'Approve only if the proposal has this plan, as printed by show. Does not ask for confirmation.')
    .option('--yes', 'Do not ask for confirmation')
    .option('-m, --message <text>', 'Give the reason')
    .action(approve)
  for (const [decision, description] of Object.entries(closings)) {
    add(decision, description)
      .option('-m, --message <text>', 'Give the reason')
      .action(async (id: number, { url, json, message }: DecisionOptions) => {
        const closed = await request<ProposalSummary>(url, 'POST', `/proposals/${id}/${decision}`, { reason: message })
        printState(closed, json)
        if (message && closed.reason !== message) printWarning('this reason was not stored, because the proposal was already closed.')
      })
  }
  add('renew', 'Propose the same values again, such as those of an outdated proposal, and print the new id. Refuses to take back a later change to another part of a value.')
    .addOption(messageOption())
    .addOption(stagesOption('Use other stages, such as 5%:10m,25%:30m, or none'))
    .addOption(expectOption('Name other intended effects on requests: failed, refused, slow or idle. Can be repeated.'))
    .action(renew)
  add('erase', 'Remove a secret from a proposal or a rollout that has ended: erase its values, message and reasons. Its people and keys stay. Requires the role admin.')
    .option('--yes', 'Do not ask for confirmation')
    .action(erase)
}

async function list (tenant: string | undefined, { url, json, all }: NodeOptions & { all?: true }): Promise<void> {
  const query = new URLSearchParams({ ...all && { all: 'true' }, ...tenant !== undefined && { tenant } })
  const found: ProposalSummary[] = []
  for (;;) {
    const page = await request<ProposalPage>(url, 'GET', `/proposals?${query}`)
    found.push(...page.proposals)
    if (page.next === null) break
    query.set('before', String(page.next))
  }
  if (json) printJson({ proposals: found })
  else if (found.length > 0) printRows(['ID', 'STATE', 'AUTHOR', 'TENANTS', 'CHANGES', 'MESSAGE'], found.map(rowOf))
  else stderr.write(all ? 'There are no proposals.\n' : 'No proposal is open. To list those that have ended, add --all.\n')
}

function rowOf (proposal: ProposalSummary): string[] {
  const { id, state, author, tenants, changeCount, message = '' } = proposal
  return [String(id), state, authorText(author, proposal) ?? '', tenants.join(','), String(changeCount), message].map(visibleLine)
}

async function show (id: number, { url, json }: NodeOptions): Promise<void> {
  const { proposal, text, effects } = await readReview(url, id)
  if (json) {
    const warnings = JSON.stringify(reviewWarnings(withTexts(proposal), effects))
    return void stdout.write(`${jsonWith(text, { effects: JSON.stringify(effects ?? null), warnings })}\n`)
  }
  stdout.write(describeProposal(proposal, effects, stdout))
  if (proposal.state === 'outdated') stderr.write(`To propose the same values again, run: changewell proposals renew ${id}\n`)
}

async function renew (id: number, options: DecisionOptions & SubmitOptions): Promise<void> {
  const { url, message, stages } = options
  await sendWrite({
    write: async () => {
      const submitted = await sendExpected(options.expect, (expect) => (
        request<Submitted>(url, 'POST', `/proposals/${id}/renew`, { message, stages, expect })))
      return { type: 'submitted', submitted }
    },
  }, options)
}

async function approve (id: number, options: ApproveOptions): Promise<void> {
  const review = await readReview(options.url, id)
  const { state, plan, tenants } = review.proposal
  if (options.plan !== undefined && options.plan !== plan) {
    throw new ExplainedError(`nothing was approved, because proposal ${id} has another plan. To review it, run: changewell proposals show ${id}`)
  }
  const write = (): Promise<Outcome> => sendApproval(id, plan, options)
  // A proposal never becomes open again, so the node only explains its state.
  await sendWrite(state === 'open' ? { tenants, confirm: () => confirmApproval(review, options), write } : { write }, options)
}

async function sendApproval (id: number, plan: string, { url, json, message }: ApproveOptions): Promise<Outcome> {
  const approved = await request<ProposalSummary>(url, 'POST', `/proposals/${id}/approve`, { plan, reason: message })
    .catch((error: Error) => { throw withRetryAdvice(error) })
  const { state, tenants, previous, revision } = approved
  // A repeated approval succeeds in the node, also if the change has been taken back since.
  if (state !== 'applied' && !isRolling(approved)) {
    throw new ExplainedError(`you have approved proposal ${id}, but it is now ${stateText(approved)}. ` +
      `To propose it again, run: changewell proposals renew ${id}`)
  }
  printState(approved, json)
  if (state !== 'applied') return { type: 'approved', id }
  stderr.write(`${undoHint(revision!)}\n`)
  return { type: 'applied', write: { tenant: tenants[0]!, tenants, previous: previous!, revision: revision! } }
}

/** Shows an open proposal, and asks for confirmation. */
async function confirmApproval ({ proposal, effects }: Review, options: ApproveOptions): Promise<void> {
  const { id, stages, changeCount } = proposal
  const output = options.json ? stderr : stdout
  output.write(`${describeProposal(proposal, effects, output)}\n`)
  if (options.yes || options.plan !== undefined) return
  if (!proposal.actions.includes('approve')) {
    throw new ExplainedError(`you cannot approve proposal ${id}. It needs a person other than its author, with the role approve.`)
  }
  await confirm(`${stages === undefined ? 'Apply' : 'Roll out'} ${count(changeCount, 'change')}?`, 'the approval')
}

async function erase (id: number, { url, json, yes }: NodeOptions & { yes?: true }): Promise<void> {
  if (!yes) await confirm(`Erase the values, the message and the reasons of proposal ${id} for good?`, 'the erasure')
  await callOnce(url, 'DELETE', `/proposals/${id}`).catch(explainMissingErasure)
  if (json) printJson({ id, erased: true })
  else stdout.write(`proposal ${id}: erased\n`)
  stderr.write('The history, other proposals and earlier backups can have the same values. ' +
    'See "Remove a secret that was stored by mistake" in the manual.\n')
}

async function readReview (url: string, id: number): Promise<Review> {
  const { proposal, text } = await readProposal(url, id)
  const effects = proposal.state === 'open' ? await request<ProposalEffects>(url, 'GET', `/proposals/${id}/effects`) : undefined
  return { proposal, text, effects }
}

function withRetryAdvice (error: Error): Error {
  if (!(error.cause instanceof ChangewellError) || !isUncertain(error.cause)) return error
  return new ExplainedError(`the result of the approval is unknown: ${error.message}\nRun the command again. A proposal is applied only once.`)
}

function printState (proposal: ProposalSummary, json: true | undefined): void {
  if (json) printJson(proposal)
  else stdout.write(`proposal ${proposal.id}: ${stateText(proposal)}\n`)
}

async function request<Body> (url: string, method: 'GET' | 'POST', path: string, body?: object): Promise<Body> {
  return await explainSubmission(callOnce<Body>(url, method, path, body))
}
