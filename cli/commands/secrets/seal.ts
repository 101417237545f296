import { stdout } from 'node:process'
import type { Command } from 'commander'
import type { Target } from '../../api/target.ts'
import { collectionArgument } from '../../options/arguments.ts'
import { addNodeOptions } from '../../options/node-options.ts'
import { recipientsOption } from '../../sealing/recipients.ts'
import { sealInput, type SecretOptions } from '../../sealing/seal-input.ts'

export default function seal (command: Command): void {
  addNodeOptions(command)
    .description('Prints a sealed value as JSON on one line, for a file that `changewell apply` reads. Writes nothing. ' +
      'Reads a text from a hidden prompt or from standard input. With --recipients, the command needs no node.')
    .addArgument(collectionArgument())
    .argument('<key>', 'Name of the key. The value opens only in this collection and under this key.')
    .argument('[-]', 'Optional. The secret itself is never an argument.')
    .option('-f, --file <file>', 'Read the value from this JSON, YAML, TOML, .properties or .env file')
    .option('--text', 'Seal standard input or the file as a text, byte for byte')
    .addOption(recipientsOption())
    .action(async (target: Target, key: string, argument: string | undefined, options: SecretOptions) => {
      stdout.write(`${(await sealInput(target, key, argument, options)).toString()}\n`)
    })
    .addHelpText('after', `
Examples:
  echo "DB_PASSWORD: $(changewell seal acme/production/env DB_PASSWORD)" >> config/production/env.yaml
  changewell seal acme/production/tls key.pem --text -f key.pem --recipients recipients.json`)
}
