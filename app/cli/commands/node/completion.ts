import { stdout } from 'node:process'
import { Argument, type Command } from 'commander'

type Load = () => Promise<{ default: (command: Command) => void }>

type Shell = 'bash' | 'zsh' | 'fish'

/** @param modules the modules of all commands, by name */
export function completionOf (modules: ReadonlyMap<string, Load>): (command: Command) => void {
  return (command) => {
    command
      .description('Prints a script that completes commands and options in your shell.')
      .addArgument(new Argument('<shell>', 'Your shell').choices(['bash', 'zsh', 'fish']))
      .action(async (shell: Shell) => {
        const commands = command.parent!.commands
        for (const other of commands) if (other !== command) (await modules.get(other.name())!()).default(other)
        stdout.write(shell === 'fish' ? fishScript(commands) : bashScript(commands, shell))
      })
      .addHelpText('after', `
Examples:
  echo 'source <(changewell completion bash)' >> ~/.bashrc
  echo 'source <(changewell completion zsh)' >> ~/.zshrc
  changewell completion fish > ~/.config/fish/completions/changewell.fish`)
  }
}

/** Returns the subcommands of a command, and all options. */
function wordsOf (command: Command): string[] {
  const options = [command, ...command.commands].flatMap(({ options }) => options.map(({ long }) => long!))
  return [...command.commands.map((subcommand) => subcommand.name()), ...new Set([...options, '--help'])]
}

/** The script also works in zsh, which has an adapter for completions of bash. */
function bashScript (commands: readonly Command[], shell: Shell): string {
  return `${shell === 'zsh' ? 'autoload -Uz compinit bashcompinit && compinit && bashcompinit\n' : ''}\
_changewell () {
  local words
  if [ "$COMP_CWORD" = 1 ]; then words='${commands.map((command) => command.name()).join(' ')}'
  else case "\${COMP_WORDS[1]}" in
${commands.map((command) => `    ${command.name()}) words='${wordsOf(command).join(' ')}' ;;\n`).join('')}\
  esac; fi
  COMPREPLY=($(compgen -W "$words" -- "\${COMP_WORDS[COMP_CWORD]}"))
}
complete -o default -F _changewell changewell
`
}

function fishScript (commands: readonly Command[]): string {
  return commands.map((command) => {
    const name = command.name()
    const words = wordsOf(command).map((word) => word.startsWith('--') ? `-l ${word.slice(2)}` : `-a ${word}`)
    return `complete -c changewell -n __fish_use_subcommand -a ${name} -d '${command.summary()}'\n` +
      words.map((word) => `complete -c changewell -n '__fish_seen_subcommand_from ${name}' ${word}\n`).join('')
  }).join('')
}
