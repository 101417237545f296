import { stderr, stdout } from 'node:process'
import type { Command } from 'commander'
import type { SignOut } from '../../../presentation/responses.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { loginPrefix } from '../../../model/access.ts'
import { postAnonymously } from '../../api/call.ts'
import { connectWith } from '../../api/connection.ts'
import { defaultProfile, deleteProfile, profileOption, readProfile, withProfileLock, type Profile } from '../../api/profile.ts'

export default function logout (command: Command): void {
  command
    .description('Deletes the URL and the credentials that `changewell login` has stored. ' +
      'Revokes the refresh token of single sign-on, and warns if a copy of the profile would still work. A token that you gave to `login` remains valid.')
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
  const warning = profile === null
    ? 'nothing was revoked, because the profile was unreadable.'
    : await revoke(profile).catch(({ message }: Error) => `the login stays valid until it expires, because it could not be revoked: ${message}`)
  if (warning !== null) stderr.write(`changewell: ${warning}\n`)
}

/** Returns a warning if the login stays valid, or null. */
async function revoke (profile: Profile): Promise<string | null> {
  const { url, token, expiresAt, issuer, refreshToken } = profile
  const hasExpired = expiresAt !== undefined && Date.parse(expiresAt) <= Date.now()
  if (issuer === undefined) {
    if (hasExpired || token?.startsWith(loginPrefix) !== true) return null
    return `nothing was revoked. A copy of the profile stays valid until ${expiresAt === undefined ? '' : `${expiresAt}, or until `}your password changes.`
  }
  if (refreshToken === undefined) return hasExpired ? null : `nothing was revoked. A copy of the profile stays valid until ${expiresAt}.`
  connectWith(profile)
  const { revoked } = await postAnonymously(url, `/auth/sso/${encodeURIComponent(issuer)}/revoke`, { refreshToken }) as SignOut
  if (revoked) return null
  return `nothing was revoked, because the issuer ${issuer} does not support this. ` +
    'A copy of the profile stays valid until you end your sessions at the issuer.'
}
