import { stdout } from 'node:process'
import { InvalidArgumentError, Option, type Command } from 'commander'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { validateMessage } from '../../../model/names.ts'
import { isRejection, openStreamCall } from '../../api/call.ts'
import { messageOption } from '../../options/arguments.ts'
import { addNodeOptions } from '../../options/node-options.ts'
import { printedWarnings, printWarning } from '../../terminal/print-warning.ts'
import { expectOf } from './expected-effects.ts'
import { deferredText } from './partial.ts'
import { prepare } from './prepare.ts'
import type { Prepared } from './prepared.ts'
import { differs, report } from './report.ts'
import { addWaitOptions } from '../../writes/wait.ts'
import { printStaging } from '../../terminal/staging.ts'
import { addSubmitOptions } from '../../writes/write-options.ts'
import { check, printWarningsForPipe, runJob, type Job, type Options } from './job.ts'

export default function apply (command: Command): void {
  addSubmitOptions(addWaitOptions(addNodeOptions(command)))
    .description('Makes a tenant and its child tenants equal to a folder, in one atomic write. A subfolder is a child tenant, ' +
      'a file is a collection, and the file _tenant.yaml has the sharing and the schemas. Keys that expire are left alone. ' +
      'Joins a rollout with the same changes, aborts one that contradicts the folder, and waits for one with a part of the changes.')
    .argument('<path>', 'A folder, such as one from `changewell export --tree`')
    .argument('<tenant>', 'The tenant of the folder, such as acme')
    .addOption(new Option('--check', 'Like --dry-run, but exit with code 1 if the cluster differs, also if it only has more data')
      .conflicts(['dryRun', 'plan', 'partial', 'wait', 'propose', 'stages']))
    .option('-n, --dry-run', 'Print the changes and their plan, and check that the cluster would accept them')
    .option('--plan <plan>', 'Make exactly the changes of an earlier dry run, or fail. Does not ask for confirmation.')
    .option('--delete', 'Also delete the tenants, collections, keys, schemas and sharing that only the cluster has')
    .option('--git', 'Record the commit of the folder, and write only what Git has changed since the last one. ' +
      'Keeps other changes, such as an undo. Fails for an older commit, and if both sides have changed a key.')
    .option('--overwrite <name>', 'With --git, let the folder win in this tenant, collection or key. Can be repeated.', addName)
    .option('--partial', 'If some tenants cannot be written, write the others, and then fail. ' +
      'A default stays with the changes of the same commit in the tenants that inherit it.')
    .option('--allow-older', 'With --git, apply a commit although the tenant has a newer one')
    .option('--force', 'Accept a folder that names another tenant. With --delete, also one that is empty or lacks more than half of the data.')
    .option('--yes', 'Do not ask for confirmation before deletions')
    .option('--spring', 'Read a repository of Spring Cloud Config. Each application gets the collection TENANT/PROFILE/APPLICATION/config.')
    .addOption(new Option('--spring-profiles <list>', 'Like --spring, but with these profiles, such as default,docker,docker+mysql')
      .argParser(parseProfiles).implies({ spring: true }))
    .addOption(messageOption())
    .addOption(new Option('--format <format>', 'Format of the plan. Markdown fits a comment on a pull request.')
      .choices(['text', 'markdown']).default('text').conflicts('json'))
    .option('--json', 'Print JSON, with the whole values')
    .action(run)
    .addHelpText('after', `
Output: + added, ~ changed, - deleted

Examples:
  changewell export acme config --tree
  changewell apply config acme --check
  changewell apply config acme --delete --dry-run --format markdown
  changewell apply config acme --git --partial --delete --yes --wait 60s
  changewell apply config acme --git --overwrite acme/production/web/workers
  changewell apply config acme --stages 5%:10m,25%:30m --dry-run
  changewell apply spring-config acme --spring`)
}

function addName (name: string, names: string[] = []): string[] {
  return [...names, name.normalize('NFC').replace(/\/$/, '')]
}

function parseProfiles (text: string): string[] {
  if (/^[^\s,+/]+([,+][^\s,+/]+)*$/.test(text)) return text.split(',')
  throw new InvalidArgumentError('Separate profiles with commas, and join those that are active together with +.')
}

async function run (path: string, tenant: string, options: Options): Promise<void> {
  const { message } = options
  const fault = message === undefined ? null : validateMessage(message)
  if (fault !== null) throw new ExplainedError(`--message ${fault}`, 2)
  if (!options.git && (options.overwrite ?? options.allowOlder)) {
    throw new ExplainedError(`${options.overwrite ? '--overwrite' : '--allow-older'} needs --git. Without it, the folder always wins.`, 2)
  }
  const send = await openStreamCall(options.url)
  const prepared = await prepare(send, path, tenant, options)
  const expect = expectOf(prepared, options.expect)
  const job: Job = {
    send,
    options: { ...options, expect },
    confirmedId: null,
    isShown: false,
    conflicts: new Set(),
    hasWritten: false,
    warnings: printedWarnings(),
  }
  printWarningsForPipe(prepared)
  if (options.check ?? options.dryRun) return await preview(job, prepared)
  await runJob(job, prepared)
}

async function preview (job: Job, prepared: Prepared): Promise<void> {
  const { options, warnings } = job
  let freeze: Error | undefined
  const checked = await check(job, prepared).catch((error: unknown) => {
    if (!isRejection(error, 'TENANT_FROZEN')) throw error
    freeze = error
    return null
  })
  stdout.write(report(prepared, checked, options, warnings))
  if (options.format !== 'markdown') printStaging(checked)
  if (freeze !== undefined && !options.check) throw freeze
  if (freeze !== undefined) printWarning(freeze.message)
  if (options.check && differs(prepared)) process.exitCode = 1
  // The changes that already wait are not the fault of this commit.
  const refused = prepared.plan.deferred.filter(({ cause, changes }) => (
    cause !== 'rollout' && changes.some((change) => prepared.merge.isNew(change))))
  if (refused.length > 0) throw new ExplainedError(deferredText(refused))
}
