import { execFileSync } from 'node:child_process'
import { test } from 'tap'
import { run } from '../command.ts'
import { matches } from '../../support/matches.ts'

test('completes commands, subcommands and options in bash', async (t) => {
  const { stdout: script } = await run(t, ['completion', 'bash'])
  const complete = (...words: string[]): string[] => execFileSync('bash', ['-c', `${script}
    COMP_WORDS=(changewell "$@"); COMP_CWORD=$#; _changewell; echo "\${COMPREPLY[@]}"`, 'bash', ...words], { encoding: 'utf8' }).trim().split(' ')
  t.strictSame(complete('ten'), ['tenants'])
  t.strictSame(complete('tenants', 're'), ['rename'])
  t.strictSame([complete('pro'), complete('promote', '--pl'), complete('collections', 'uns')],
    [['promote', 'proposals', 'protect'], ['--plan'], ['unshare']])
  t.strictSame(complete('put', '--if'), ['--if-revision', '--if-lock'])
  t.strictSame(complete('tenants', 'delete', '--y'), ['--yes'])
  t.strictSame([complete('del'), complete('list', '--ow'), complete('tenants', 'l'), complete('member', 'r')],
    [['delete'], ['--own'], ['list', 'ls'], ['remove', 'rm']])
})

test('prints scripts for zsh and fish', async (t) => {
  t.match((await run(t, ['completion', 'zsh'])).stdout, /^autoload .*bashcompinit\n_changewell \(\) \{/)
  const { stdout } = await run(t, ['completion', 'fish'])
  t.match(stdout, "complete -c changewell -n '__fish_seen_subcommand_from put' -l if-revision\n")
  matches(t, await run(t, ['completion', 'tcsh']), { code: 2, stderr: /Allowed choices are bash, zsh, fish/ })
})
