import type { Command } from 'commander'

/**
 * Loads the module of a command. Its default export adds the description, options, examples and
 * action to the command. An action throws ExplainedError if it fails, and calls `command.error` if
 * its arguments are invalid.
 */
export type Load = () => Promise<{
  default: (command: Command, loadAll: () => Promise<readonly Command[]>) => void
}>

interface ListedCommand {
  name: string
  summary: string
  load: Load
}

/** All commands, in the order of the help. */
export const commandsByGroup: Record<string, ListedCommand[]> = {
  'Run a node': [
    command('serve', 'Run a node',
      () => import('./node/serve.ts')),
  ],
  Cluster: [
    command('status', 'Show all nodes and problems',
      () => import('./cluster/status.ts')),
    command('slow', 'Show slow writes and their causes',
      () => import('./cluster/slow.ts')),
    command('settings', 'Show and change the settings of the cluster',
      () => import('./cluster/settings.ts')),
    command('login', 'Store the URL and your credentials for later commands',
      () => import('./access/login.ts')),
    command('logout', 'Delete stored credentials',
      () => import('./access/logout.ts')),
    command('whoami', 'Show your identity and permissions',
      () => import('./access/whoami.ts')),
    command('issuers', 'Set up single sign-on and JWTs',
      () => import('./access/issuers.ts')),
    command('member', 'List, add and remove cluster members',
      () => import('./cluster/member.ts')),
    command('certs', 'Create CAs, certificates and keys',
      () => import('./node/certs.ts')),
  ],
  Access: [
    command('auth', 'Switch authentication on',
      () => import('./access/auth.ts')),
    command('tokens', 'List, create, rotate and revoke tokens',
      () => import('./access/tokens.ts')),
    command('rules', 'Give rights to people and groups',
      () => import('./access/rules.ts')),
    command('audit', 'Show changes of access, or the approvals in a tenant',
      () => import('./access/audit.ts')),
  ],
  Backup: [
    command('backup', 'Back up a running node or cluster',
      () => import('./backup/backup.ts')),
    command('restore', 'Restore a backup as a new cluster',
      () => import('./backup/restore.ts')),
    command('recover', 'Start a new cluster with the data of a surviving node',
      () => import('./backup/recover.ts')),
  ],
  Data: [
    command('get', 'Print the value of a key',
      () => import('./data/get.ts')),
    command('put', 'Write a key',
      () => import('./data/put.ts')),
    command('patch', 'Change a part of a value',
      () => import('./data/patch.ts')),
    command('edit', 'Change a value in an editor',
      () => import('./data/edit.ts')),
    command('rm', 'Delete keys',
      () => import('./data/rm.ts')),
    command('ls', 'List the keys of a collection',
      () => import('./data/ls.ts')),
    command('find', 'Find keys by a text in their names and values',
      () => import('./data/find.ts')),
    command('history', 'Show the changes of a tenant, a collection or a key',
      () => import('./data/history.ts')),
    command('undo', 'Take back one write',
      () => import('./data/undo.ts')),
    command('revert', 'Set data back to an earlier state',
      () => import('./data/revert.ts')),
    command('promote', 'Copy values from one environment to another',
      () => import('./data/promote.ts')),
    command('proposals', 'Show, approve and reject proposed changes',
      () => import('./data/proposals.ts')),
    command('diff', 'Compare two tenants, collections or states',
      () => import('./data/diff.ts')),
    command('watch', 'Print new changes, or run a script for each change',
      () => import('./data/watch.ts')),
    command('tenants', 'List, create, rename and delete tenants',
      () => import('./data/tenants.ts')),
    command('collections', 'List, create, share and delete collections',
      () => import('./data/collections.ts')),
    command('schema', 'Show, set and remove the JSON Schemas of a collection',
      () => import('./schema/schema.ts')),
    command('leases', 'List, grant, renew and revoke leases',
      () => import('./data/leases.ts')),
    command('du', 'Show the size of tenants and collections',
      () => import('./data/du.ts')),
  ],
  Secrets: [
    command('recipients', 'List, add and remove the public keys for sealed values',
      () => import('./secrets/recipients.ts')),
    command('seal', 'Print a sealed value, for a file',
      () => import('./secrets/seal.ts')),
    command('reseal', 'Seal values again for the current recipients',
      () => import('./secrets/reseal.ts')),
  ],
  Delivery: [
    command('sync', 'Keep files equal to a collection',
      () => import('./agent/sync.ts')),
    command('run', 'Run a program with a collection as its environment',
      () => import('./agent/run.ts')),
    command('controller', 'Keep ConfigMaps equal to collections, with canaries',
      () => import('./agent/controller/command.ts')),
    command('consumers', 'Show which instances have applied which revision',
      () => import('./rollouts/consumers.ts')),
    command('rollouts', 'Show, wait for, pause and abort rollouts',
      () => import('./rollouts/rollouts.ts')),
    command('protect', 'Require stages for all changes of a tenant',
      () => import('./rollouts/protect.ts')),
    command('unprotect', 'Remove the protection of a tenant',
      () => import('./rollouts/unprotect.ts')),
    command('freeze', 'Stop all changes of a tenant',
      () => import('./rollouts/freeze.ts')),
    command('unfreeze', 'End the freeze of a tenant',
      () => import('./rollouts/unfreeze.ts')),
    command('checks', 'List, add and delete health checks for rollouts',
      () => import('./rollouts/checks.ts')),
  ],
  Coordination: [
    command('lock', 'Run a program while holding a lock',
      () => import('./locks/lock.ts')),
    command('elect', 'Run a program as the leader, or print the leader',
      () => import('./locks/elect.ts')),
  ],
  'Copy data': [
    command('dump', 'Save all values as JSON lines',
      () => import('./copy/dump.ts')),
    command('load', 'Write the data of a file to a cluster',
      () => import('./copy/load.ts')),
    command('import', 'Write configuration files to a collection',
      () => import('./copy/import.ts')),
    command('apply', 'Make a tenant equal to a folder',
      () => import('./copy/apply.ts')),
    command('export', 'Save a collection or a tenant as files',
      () => import('./copy/export.ts')),
  ],
  Development: [
    command('completion', 'Print a script for shell completion',
      () => import('./node/completion.ts')),
    command('demo', 'Watch a bad change being taken back, in an example company',
      () => import('./node/demo.ts')),
    command('cluster', 'Run a local cluster of three nodes',
      () => import('./node/local-cluster.ts')),
    command('docs', 'Generate the reference documentation',
      () => import('./node/docs.ts')),
  ],
}

function command (name: string, summary: string, load: Load): ListedCommand {
  return { name, summary, load }
}
