import { stderr, stdout } from 'node:process'
import type { Command } from 'commander'
import { ExplainedError } from '../../../model/explained-error.ts'
import { postAnonymously } from '../call.ts'
import { connectWith } from '../connection.ts'
import { defaultProfile, deleteProfile, profileOption, readProfile, withProfileLock, type Profile } from '../profile.ts'

export default function logout (command: Command): void {
  command
    .description('Deletes the URL and the credentials that `changewell login` has stored. ' +
      'Revokes the refresh token of single sign-on. A token that you gave to `login` remains valid.')
    .addOption(profileOption('Name of the profile').default(defaultProfile))
    .action(run)
    .addHelpText('after', `
Examples:
  changewell logout
  changewell logout --profile staging`)
}

async function run ({ profile: name }: { profile: string }): Promise<void> {
  const profile = await withProfileLock(name, async () => {
    // A damaged profile is deleted too.
    const stored = await readProfile(name).catch(() => null)
    if (!await deleteProfile(name)) throw new ExplainedError(`the profile ${name} does not exist`)
    return stored
  })
  stdout.write(`deleted the profile ${name}\n`)
  if (profile === null) return
  await revoke(profile).catch(({ message }: Error) => {
    stderr.write(`changewell: the login stays valid until it expires, because it could not be revoked: ${message}\n`)
  })
}

async function revoke (profile: Profile): Promise<void> {
  const { url, issuer, refreshToken } = profile
  connectWith(profile)
  if (issuer === undefined || refreshToken === undefined) return
  await postAnonymously(url, `/auth/sso/${encodeURIComponent(issuer)}/revoke`, { refreshToken })
}
