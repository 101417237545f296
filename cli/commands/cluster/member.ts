import { unescape } from 'node:querystring'
import { Argument, InvalidArgumentError, Option, type Command } from 'commander'
import type { Cluster, Member } from '../../../presentation/responses.ts'
import { callOnce, openCall } from '../../api/call.ts'
import { addNodeCommand, type NodeOptions } from '../../options/node-options.ts'
import { integerOption } from '../../options/arguments.ts'
import { printJson } from '../../terminal/print-json.ts'
import { table } from '../../terminal/table.ts'

interface ChangeOptions extends NodeOptions {
  /** Seconds. */
  wait: number
}

interface AddOptions extends ChangeOptions {
  peer: string
  api: string
  role: string
}

interface LeadOptions extends NodeOptions {
  ifLeader?: true
}

const memberDescription = 'Name or id of the node'

export default function member (command: Command): void {
  command
    .description('Lists and changes the members of a cluster.')
    .addHelpText('afterAll', `
Examples:
  changewell member list --url https://node-1.example.com:9000
  changewell member add 0123456789abcdef --peer 10.0.0.4:9001 --api 10.0.0.4:9000
  changewell member remove node-4 node-5
  changewell member lead --if-leader`)

  const change = (name: string, description: string): Command => addNodeCommand(command, name, description)
    .addOption(integerOption('--wait <seconds>', 0, 9999, 'Time to wait for the change to complete').default(60))

  addNodeCommand(command, 'list', 'List all members').action(list)
  change('add', 'Add a node. The node must be running with CHANGEWELL_PEERS or CHANGEWELL_JOIN set.')
    .addArgument(new Argument('<id>', 'Node id (16 hex digits)').argParser(nodeId))
    .requiredOption('--peer <host:port>', 'Peer address of the node')
    .requiredOption('--api <host:port>', 'Client address of the node')
    .addOption(new Option('--role <role>', 'Role of the node. A non-voter has the role replica.').choices(['voter', 'replica']).default('voter'))
    .action(async (id: string, options: AddOptions) => {
      const { role, peer, api } = options
      await send(id, options, 'POST', '', { id, role, peerAddress: peer, apiAddress: api })
    })
  change('promote', 'Make a non-voter a voter')
    .argument('<member>', memberDescription)
    .action((member: string, options: ChangeOptions) => send(member, options, 'PUT', pathOf(member), { role: 'voter' }))
  change('demote', 'Make a voter a non-voter')
    .argument('<member>', memberDescription)
    .action((member: string, options: ChangeOptions) => send(member, options, 'PUT', pathOf(member), { role: 'replica' }))
  change('remove', 'Remove members permanently, one at a time. The leader first transfers leadership.')
    .argument('<member...>', 'Names or ids of the nodes')
    .action(remove)
  addNodeCommand(command, 'lead', 'Transfer leadership to a member')
    .argument('[member]', `${memberDescription} (default: the most up-to-date follower)`)
    .option('--if-leader', 'Do nothing unless the node at --url is the leader')
    .action(lead)

  for (const subcommand of command.commands) ignoreOtherOptions(subcommand)
  command.hook('preAction', (_, subcommand) => { moveCredentialsOutOfUrl(subcommand) })
}

/** Scripts may pass the same options to all subcommands. */
function ignoreOtherOptions (command: Command): void {
  for (const flags of ['--wait <seconds>', '--peer <host:port>', '--api <host:port>', '--role <role>', '--if-leader']) {
    if (command.options.some((option) => option.flags === flags)) continue
    const option = new Option(flags).hideHelp()
    command.addOption(option)
    // `list` and `lead` return only when they are complete, so they already do what --wait requests.
    if (option.long === '--wait') continue
    command.on(`option:${option.name()}`, () => process.stderr.write(`changewell: member ${command.name()} ignores ${option.long}\n`))
  }
}

/** Accepts `--url http://name:password@host`, and keeps the password out of error messages. */
function moveCredentialsOutOfUrl (command: Command): void {
  const { url = '', user, token } = command.opts<{ url?: string, user?: string, token?: string }>()
  const [, scheme, credentials, rest] = /^(https?:\/\/)([^/]*)@([^@,]*)$/.exec(url) ?? []
  if (credentials === undefined || user !== undefined || token !== undefined) return
  command.setOptionValue('url', `${scheme}${rest}`).setOptionValue('user', unescape(credentials))
}

function pathOf (member: string): string {
  return `/${encodeURIComponent(member)}`
}

function nodeId (text: string): string {
  if (/^[0-9a-f]{16}$/.test(text)) return text
  throw new InvalidArgumentError('A node id has 16 hex digits.')
}

async function list ({ url, json }: NodeOptions): Promise<void> {
  const { leader, reportedBy, members } = await callOnce<Cluster>(url, 'GET', '/cluster')
  if (json) return printJson({ leader, reportedBy, members })
  const rows = members.map((member) => {
    const { id, name = '', role, state, peerAddress = '', apiAddress, lastSeen = '', entriesBehind = '' } = member
    return [id, name, role, state, peerAddress, apiAddress, lastSeen.replace(/\.\d+/, ''), String(entriesBehind), statusOf(member, leader)]
  })
  process.stdout.write(table([['ID', 'NAME', 'ROLE', 'STATE', 'PEER', 'API', 'LAST SEEN', 'ENTRIES BEHIND', 'STATUS'], ...rows]))
  if (reportedBy !== undefined && reportedBy !== leader) {
    process.stdout.write(`The leader does not respond. Node ${reportedBy} reports which members it can reach.\n`)
  }
}

function statusOf ({ id, reachable, waitsFor }: Member, leader: string | null): string {
  if (id === leader) return 'leader'
  if (waitsFor !== undefined) return `waiting for ${waitsFor}`
  return reachable === undefined ? '' : reachable ? 'up' : 'unreachable'
}

async function remove (targets: string[], options: ChangeOptions): Promise<void> {
  if (targets.length === 1) return await send(targets[0]!, options, 'DELETE', pathOf(targets[0]!))
  const call = await openCall(options.url)
  // A wrong name must fail before the first removal.
  const found = new Map<string, { target: string, order: number }>()
  const own = (await call<Cluster>('GET', '/cluster')).body.id
  for (const target of targets) {
    const { id, reachable } = (await call<Member>('GET', `/cluster/members${pathOf(target)}`)).body
    // The cluster may need the votes of the running nodes, and the command may need the node at its URL.
    found.set(id, { target, order: id === own ? 2 : Number(reachable) })
  }
  for (const [id, { target }] of [...found].sort(([, one], [, other]) => one.order - other.order)) {
    await send(target, options, 'DELETE', pathOf(id))
  }
}

/** Sends a request that changes the member list. The exit code is 1 if the change is not complete yet. */
async function send (
  target: string, { url, wait, json }: ChangeOptions, method: string, path: string, content?: object
): Promise<void> {
  const call = await openCall(url)
  const { status, body: member } = await call<Member | null>(method, `/cluster/members${path}?wait=${wait}`, content)
  if (json) printJson(member)
  else if (member === null) process.stdout.write(`removed ${target}\n`)
  else process.stdout.write(`${member.id}: ${member.state}${member.waitsFor === undefined ? '' : `, waiting for ${member.waitsFor}`}\n`)
  if (status === 202) process.exitCode = 1
}

async function lead (id: string | undefined, { url, json, ifLeader }: LeadOptions): Promise<void> {
  const call = await openCall(url)
  const from = ifLeader ? { from: (await call<Cluster>('GET', '/cluster')).body.id } : {}
  const body = { ...from, ...(id === undefined ? {} : { id }) }
  const { leader } = (await call<Pick<Cluster, 'leader'>>('PUT', '/cluster/leader', body)).body
  process.stdout.write(json ? `${JSON.stringify({ leader })}\n` : `leader: ${leader ?? 'none'}\n`)
}
