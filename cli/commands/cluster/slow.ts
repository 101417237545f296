import { stderr, stdout } from 'node:process'
import type { Command } from 'commander'
import { count } from '../../../lib/amounts.ts'
import type { SlowWrites } from '../../../presentation/responses.ts'
import type { WritePhase } from '../../../model/write-phases.ts'
import { callOnce } from '../../api/call.ts'
import { styled } from '../../terminal/guard.ts'
import { printJson } from '../../terminal/print-json.ts'
import { printRows } from '../../terminal/print-rows.ts'
import { timeText } from '../../terminal/time.ts'
import { addNodeOptions, type NodeOptions } from '../../options/node-options.ts'

export default function slow (command: Command): void {
  addNodeOptions(command)
    .description('Shows where slow writes spent their time, and what to do about it. ' +
      `Lists the newest ${rowsMax} writes that took longer than CHANGEWELL_SLOW_WRITE_MS, through any node.`)
    .option('--json', 'Print JSON, with all writes that the nodes remember')
    .action(run)
    .addHelpText('after', `
Examples:
  changewell slow
  changewell slow --json | jq '.writes[] | select(.slowestPhase == "disk")'`)
}

type SlowWrite = SlowWrites['writes'][number]

const rowsMax = 20

/** The cause of a slow phase, and its solution. */
const advice: Record<WritePhase, string> = {
  queue: 'Earlier writes in the write queue were slow. Find their slowest phase.',
  forward: 'There was no leader, or the network or the receiving node is slow. Run: changewell status',
  hooks: 'A validation hook is slow. To see its URL, run: changewell settings',
  locks: 'Other writes to the same key, collection or tenant were in progress. Combine them in batches.',
  disk: 'The disk of the leader is slow. Use a faster disk, or stop other programs that write to it.',
  quorum: 'The majority of the voters acknowledges entries slowly. Check their disks and the network: changewell status',
  apply: 'The CPU or the disk of the leader is overloaded. Use smaller batches, or a faster machine.',
}

async function run ({ url, json }: NodeOptions): Promise<void> {
  const report = await callOnce<SlowWrites>(url, 'GET', '/cluster/slow-writes')
  const causes = causesOf(report.writes)
  if (json) printJson({ ...report, causes })
  else print(report, causes)
}

interface Cause {
  phase: WritePhase
  /** Number of writes for which this phase was the slowest. */
  writes: number
  advice: string
}

/** The most frequent cause is first. */
function causesOf (writes: readonly SlowWrite[]): Cause[] {
  const phases = writes.map(({ slowestPhase }) => slowestPhase)
  return [...new Set(phases)]
    .map((phase) => ({ phase, writes: phases.filter((other) => other === phase).length, advice: advice[phase] }))
    .sort((a, b) => b.writes - a.writes)
}

function print ({ limitMs, writes, missingNodes }: SlowWrites, causes: readonly Cause[]): void {
  if (writes.length > 0) {
    printRows(['TIME', 'DURATION', 'WRITE', 'LEADER', 'PHASES'], writes.slice(0, rowsMax).map((write) => [
      timeText(write.time), milliseconds(write.durationMs), placeOf(write), write.leader ?? '', phasesOf(write),
    ]))
    stdout.write('\n')
  } else if (stdout.isTTY) {
    stdout.write(limitMs === 0 ? 'The node does not list slow writes, because CHANGEWELL_SLOW_WRITE_MS is 0.\n' : `No slow writes since the nodes started (threshold: ${limitMs} ms).\n`)
  }
  for (const { phase, writes: total, advice: text } of causes) {
    stdout.write(`${styled('bold', `${phase} (${count(total, 'write')}):`)} ${text}\n`)
  }
  for (const id of missingNodes) stderr.write(`Node ${id} does not respond, so its slow writes are missing.\n`)
}

function placeOf ({ tenant, collection, key, changes }: SlowWrite): string {
  const place = [tenant, collection, key].filter((name) => name !== undefined).join('/')
  return changes > 1 ? `${place} and ${changes - 1} more` : place
}

/** Lists the phases that took at least a millisecond. The slowest phase is first. */
function phasesOf ({ phasesMs }: SlowWrite): string {
  return Object.entries(phasesMs).filter(([, ms]) => ms >= 1).sort(([, a], [, b]) => b - a)
    .map(([phase, ms]) => `${phase} ${milliseconds(ms)}`).join(', ')
}

function milliseconds (ms: number): string {
  return `${Math.round(ms)} ms`
}
