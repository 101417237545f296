import { stdout } from 'node:process'
import { Argument, type Command } from 'commander'
import { namesOf } from '../../options/synonyms.ts'

type Shell = 'bash' | 'zsh' | 'fish'

export default function completion (command: Command, loadAll: () => Promise<readonly Command[]>): void {
  command
    .description('Prints a script that completes commands and options in your shell.')
    .addArgument(new Argument('<shell>', 'Your shell').choices(['bash', 'zsh', 'fish']))
    .action(async (shell: Shell) => {
      const commands = await loadAll()
      stdout.write(shell === 'fish' ? fishScript(commands) : bashScript(commands, shell))
    })
    .addHelpText('after', `
Examples:
  echo 'source <(changewell completion bash)' >> ~/.bashrc
  echo 'source <(changewell completion zsh)' >> ~/.zshrc
  changewell completion fish > ~/.config/fish/completions/changewell.fish`)
}

/** Returns the subcommands of a command, and all options. */
function wordsOf (command: Command): string[] {
  const options = [command, ...command.commands].flatMap(({ options }) => options.map(({ long }) => long!))
  return [...command.commands.flatMap(namesOf), ...new Set([...options, '--help'])]
}

/** The script also works in zsh, which has an adapter for completions of bash. */
function bashScript (commands: readonly Command[], shell: Shell): string {
  return `${shell === 'zsh' ? 'autoload -Uz compinit bashcompinit && compinit && bashcompinit\n' : ''}\
_changewell () {
  local words
  if [ "$COMP_CWORD" = 1 ]; then words='${commands.flatMap(namesOf).join(' ')}'
  else case "\${COMP_WORDS[1]}" in
${commands.map((command) => `    ${namesOf(command).join('|')}) words='${wordsOf(command).join(' ')}' ;;\n`).join('')}\
  esac; fi
  COMPREPLY=($(compgen -W "$words" -- "\${COMP_WORDS[COMP_CWORD]}"))
}
complete -o default -F _changewell changewell
`
}

function fishScript (commands: readonly Command[]): string {
  return commands.flatMap((command) => namesOf(command).map((name) => {
    const words = wordsOf(command).map((word) => word.startsWith('--') ? `-l ${word.slice(2)}` : `-a ${word}`)
    // A synonym such as `list` is also the name of subcommands, so its position matters.
    const condition = name === command.name() ? `__fish_seen_subcommand_from ${name}` : `contains -- ${name} (commandline -opc)[2]`
    return `complete -c changewell -n __fish_use_subcommand -a ${name} -d '${command.summary()}'\n` +
      words.map((word) => `complete -c changewell -n '${condition}' ${word}\n`).join('')
  })).join('')
}
