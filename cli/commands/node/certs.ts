import { hostname } from 'node:os'
import type { Command } from 'commander'
import { authorities, CertificateStore, isHost, type LeafRequest } from '../../certificates/certificate-store.ts'
import { integerOption } from '../../options/arguments.ts'

interface Options {
  dir: string
  file?: string
  days?: number
  id?: string
  force?: true
}

export default function certs (command: Command): void {
  command
    .usage('<type> [names...] [options]')
    .description('Creates CAs, certificates and keys. Keys use the curve P-256, and only their owner can read them.')
    .argument('[type]', 'init, server, client or peer. The type init creates two CAs: ca for servers and clients, and ' +
      'cluster-ca for peers. The other types create a certificate.')
    .argument('[names...]', 'Host names and addresses of a server or peer (default: localhost, 127.0.0.1, ::1 and the ' +
      'host name of this machine), or the name of a client. Access policies refer to the client by this name.')
    .option('--dir <directory>', 'Directory of the CAs and certificates', 'certs')
    .option('--file <name>', 'Base name of the new files (default: server, peer, or the client name)')
    .addOption(integerOption('--days <number>', 1, 99_999, 'Validity in days (default: 365, or 3650 for CAs)'))
    .option('--id <id>', 'Bind the certificate of a peer to a node id (16 hex digits)')
    .option('--force', 'Overwrite existing files')
    .action(run)
    .addHelpText('after', `
Examples:
  changewell certs init
  changewell certs server node-1.example.com 10.0.0.1
  changewell certs client alice --days 30
  changewell certs peer node-1.example.com`)
}

async function run (type = '', names: string[], options: Options, command: Command): Promise<void> {
  const reason = invalidReason(type, names, options)
  if (reason !== null) command.error(reason)
  const { dir, file, id, force = false } = options
  const store = new CertificateStore(dir)
  const days = options.days === undefined ? {} : { days: options.days }
  if (type === 'init') {
    await store.init({ isForced: force, ...days })
    const [ca, cluster] = Object.keys(authorities).map((file) => store.path(file))
    process.stdout.write(`Created ${ca}.pem for servers and clients, and ${cluster}.pem for peers.\n` +
      `Keep ${ca}.key and ${cluster}.key secret. Do not copy them to nodes.\n`)
    return
  }
  const request: LeafRequest = { days: 365, ...requestFor(type, names, id), ...days }
  if (file !== undefined) request.file = file
  const expires = await store.make(request, force)
  process.stdout.write(summary(type, request, store, expires))
}

function invalidReason (type: string, names: readonly string[], options: Options): string | null {
  if (!['init', 'server', 'client', 'peer'].includes(type)) return type === '' ? 'missing certificate type' : `unknown certificate type ${type}`
  if (type === 'init' && names.length > 0) return 'certs init takes no names'
  if (type === 'client' && (names.length !== 1 || names[0] === '' || names[0]!.length > 64)) {
    return 'certs client requires one name with at most 64 characters'
  }
  const badHosts = type === 'server' || type === 'peer' ? names.filter((name) => !isHost(name)) : []
  if (badHosts.length > 0) return `invalid host name or address: ${badHosts.map((name) => JSON.stringify(name)).join(', ')}`
  if (options.id !== undefined && (type !== 'peer' || !/^[0-9a-f]{16}$/.test(options.id))) {
    return '--id requires a node id (16 hex digits) and applies only to certs peer'
  }
  const file = options.file ?? (type === 'client' ? names[0]! : 'valid')
  if (!/^[A-Za-z0-9][A-Za-z0-9._@-]*$/.test(file)) return `invalid file name ${JSON.stringify(file)}. Set another name with --file.`
  // Some file systems ignore case.
  const reserved = file.toLowerCase()
  if (reserved in authorities) return `the file name ${file} is reserved for a CA. Set another name with --file.`
  return reserved !== type && ['server', 'peer'].includes(reserved)
    ? `the file name ${file} is reserved for the command "certs ${reserved}". Set another name with --file.`
    : null
}

function requestFor (type: string, given: readonly string[], id: string | undefined): Omit<LeafRequest, 'days'> {
  if (type === 'client') return { file: given[0]!, authority: 'ca', commonName: given[0]!, names: [], usages: ['clientAuth'] }
  const own = hostname()
  const local = ['localhost', '127.0.0.1', '::1', ...isHost(own) && own !== 'localhost' ? [own] : []]
  const hosts = given.length > 0 ? given : local
  const commonName = hosts[0]!.slice(0, 64)
  if (type === 'server') return { file: 'server', authority: 'ca', commonName, names: hosts, usages: ['serverAuth'] }
  const names = id === undefined ? hosts : [...hosts, `urn:changewell:node:${id}`]
  return { file: 'peer', authority: 'cluster-ca', commonName, names, usages: ['serverAuth', 'clientAuth'] }
}

/** Lists the created files, and shows how to use them with the settings of a node or with curl. */
function summary (
  type: string, { file, commonName, names }: LeafRequest, store: CertificateStore, expires: Date
): string {
  const path = (name: string): string => store.path(name)
  const [pem, key] = [path(`${file}.pem`), path(`${file}.key`)]
  const created = `Created ${pem} and ${key} for ${type === 'client' ? commonName : names.join(', ')}, ` +
    `valid until ${expires.toISOString().slice(0, 10)}.\n`
  const settings = {
    server: [`CHANGEWELL_TLS_CERT=${pem}`, `CHANGEWELL_TLS_KEY=${key}`],
    client: [`curl --cacert ${path('ca.pem')} --cert ${pem} --key ${key} https://localhost:9000/cluster`],
    peer: [`CHANGEWELL_PEER_TLS_CERT=${pem}`, `CHANGEWELL_PEER_TLS_KEY=${key}`, `CHANGEWELL_PEER_TLS_CA=${path('cluster-ca.pem')}`],
  }[type] ?? []
  return `${created}${settings.map((line) => `  ${line}\n`).join('')}`
}
