import { Option, type Help } from 'commander'
import { clientSettings } from '../../app/config.ts'
import { variableName } from '../../app/read-settings.ts'
import { profileOption } from '../api/profile.ts'

/** Each of these options replaces an environment variable. */
const connectionFlags = {
  url: '--url <url>',
  token: '--token <token>',
  tokenFile: '--token-file <file>',
  tokenCommand: '--token-command <command>',
  user: '--user <name:password>',
  callCa: '--ca <file>',
  callCert: '--cert <file>',
  callKey: '--key <file>',
}

/** Returns the options for the URL, the credentials and the certificates. */
export function connectionOptions (): Option[] {
  return [
    ...Object.entries(connectionFlags).map(([name, flags]) => (
      new Option(flags, `${clientSettings[name as keyof typeof clientSettings].description} (env: ${variableName(name)})`))),
    profileOption('Use this profile, and ignore the environment variables. To create a profile, run: changewell login'),
  ]
}

/** Returns the section of the help that lists these options. */
export function connectionHelp (help: Help): string {
  const options = connectionOptions()
  const width = Math.max(...options.map(({ flags }) => flags.length))
  return `Connection:\n${options.map(({ flags, description }) => help.formatItem(flags, width, description, help)).join('\n')}`
}
