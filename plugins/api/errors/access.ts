import { count } from '../../../lib/amounts.ts'
import { describeRole } from '../../auth/rights/rights.ts'
import type { ErrorTable } from '../../http/problems/render.ts'
import { quoted, retryAfter, sentence } from '../../http/problems/words.ts'
import { undoRefusalAdvice } from './undo-words.ts'

/** Authentication, permissions, and their management. */
export const accessErrors = {
  UNAUTHENTICATED: {
    status: 401,
    title: 'Authentication required',
    detail: ({ reason, schemes, certificate }) => `${unnamedCertificate(certificate)}Authentication required: ${sentence(reason)} ` +
      `Send valid credentials with Authorization: ${schemes.join(' or ')}.`,
    headers: ({ schemes }) => ({
      'www-authenticate': schemes.map((scheme) => `${scheme} realm="changewell"${scheme === 'Basic' ? ', charset="UTF-8"' : ''}`).join(', '),
    }),
    example: { reason: 'anonymous callers do not have the read role on tenant "acme"', schemes: ['Basic', 'Bearer'] },
  },
  FORBIDDEN: {
    status: 403,
    title: 'Permission denied',
    detail: ({ identity, role, tenant, certificate, mayPropose, undo }) =>
      `${unnamedCertificate(certificate)}${identity === null ? 'An anonymous caller' : `Identity ${quoted(identity)}`} ` +
      (undo !== undefined && role === 'read' && tenant === '*'
        ? 'cannot undo this write, because it is in a tenant that this caller cannot read. '
        : `does not have ${describeRole(role, tenant)}. `) +
      (undo !== undefined ? undoRefusalAdvice(undo, mayPropose === true) : roleAdvice(mayPropose === true)),
    example: { identity: 'ann', role: 'write', tenant: 'acme' },
  },
  CREDENTIAL_EXPIRED: {
    status: 401,
    title: 'Credential expired',
    detail: ({ expiredAt }) => `The token expired at ${expiredAt}. Send a new token. A reader can continue at its last revision.`,
    headers: () => ({ 'www-authenticate': 'Bearer realm="changewell", error="invalid_token"' }),
    example: { expiredAt: '2026-11-23T21:45:10.000Z' },
  },
  GRANT_REFUSED: {
    status: 403,
    title: 'Grant refused',
    detail: ({ reason }) => `Nothing was changed: ${sentence(reason)}`,
    example: { reason: 'you do not have the write role on tenant "initech", so you cannot grant it' },
  },
  AUTH_NOT_ENABLED: {
    status: 409,
    title: 'Authentication is off',
    detail: ({ command }) => `Authentication is off, so every caller has all permissions. Switch it on first with \`${command}\`. ` +
      'With `--permissive`, running clients keep their access while you add rules and tokens.',
    example: { command: 'changewell auth enable' },
  },
  AUTH_ALREADY_ENABLED: {
    status: 409,
    title: 'Authentication is already on',
    detail: ({ command }) => `Authentication is already on for this cluster. Get another token with \`${command}\`.`,
    example: { command: 'changewell tokens create' },
  },
  ACCESS_CHANGED: {
    status: 409,
    title: 'Concurrent changes of access',
    detail: () => 'Other callers changed tokens or rules during each attempt. Nothing was changed. Send the request again.',
    example: { epoch: 12 },
  },
  ACCESS_LIMIT_REACHED: {
    status: 409,
    title: 'Too many tokens, rules or issuers',
    detail: ({ kind, limit }) => `The cluster has the maximum of ${limit} ${kind}. Remove those that are no longer used.`,
    example: { kind: 'rules', limit: 10_000 },
  },
  TOKEN_EXISTS: {
    status: 409,
    title: 'Token exists',
    detail: ({ name }) => `The name ${quoted(name)} is in use. Choose another name, or rotate or revoke that token.`,
    example: { name: 'deploy' },
  },
  TOKEN_NOT_FOUND: {
    status: 404,
    title: 'Token not found',
    detail: ({ name }) => `Token ${quoted(name)} does not exist, or you cannot manage it. \`changewell tokens\` lists your tokens.`,
    example: { name: 'deploy' },
  },
  RULE_NOT_FOUND: {
    status: 404,
    title: 'Rule not found',
    detail: ({ subject }) => `There is no rule for ${quoted(subject)}. \`changewell rules\` lists all rules.`,
    example: { subject: 'group:corp:payments' },
  },
  RECIPIENT_EXISTS: {
    status: 409,
    title: 'Recipient exists',
    detail: ({ tenant, name }) => `The recipient ${quoted(name)} of tenant ${quoted(tenant)} has another key. Choose another name, or remove it first.`,
    example: { tenant: 'acme', name: 'billing' },
  },
  RECIPIENT_NOT_FOUND: {
    status: 404,
    title: 'Recipient not found',
    detail: ({ tenant, name }) => `Tenant ${quoted(tenant)} has no recipient ${quoted(name)} of its own. ` +
      '`changewell recipients ls` shows the tenant of each recipient.',
    example: { tenant: 'acme', name: 'billing' },
  },
  RECIPIENT_LIMIT_REACHED: {
    status: 409,
    title: 'Too many recipients',
    detail: ({ tenant, limit }) => `${tenant === undefined ? 'The cluster' : `Tenant ${quoted(tenant)}`} has the maximum of ${limit} recipients. ` +
      'Remove those that are no longer used.',
    example: { tenant: 'acme', limit: 16 },
  },
  TOO_MANY_ATTEMPTS: {
    status: 429,
    title: 'Too many failed authentication attempts',
    detail: ({ retryAfterSeconds }) => 'Too many failed authentication attempts from this address or for this user. The ' +
      `credentials were not checked. Verify them and retry in ${count(retryAfterSeconds, 'second')}.`,
    headers: ({ retryAfterSeconds }) => retryAfter(retryAfterSeconds),
    example: { retryAfterSeconds: 6 },
  },
  SIGN_IN_FAILED: {
    status: 422,
    title: 'Sign-in failed',
    detail: ({ issuer, reason }) => `The sign-in at issuer ${quoted(issuer)} failed: ${sentence(reason)} Sign in again. ` +
      'If the error remains, ask an administrator to check the settings of the issuer.',
    example: { issuer: 'corp', reason: 'it returned the error "access_denied"' },
  },
  ISSUER_NOT_FOUND: {
    status: 404,
    title: 'Issuer not found',
    detail: ({ issuer }) => `Issuer ${quoted(issuer)} does not exist. Check its name.`,
    example: { issuer: 'corp' },
  },
  ISSUER_READ_ONLY: {
    status: 409,
    title: 'Read-only issuer',
    detail: ({ issuer, setting }) => `Issuer ${quoted(issuer)} comes from the setting ${setting} of this node, so the API cannot ` +
      'change it. To remove it, set this setting to false on every node. To add another issuer, choose another name.',
    example: { issuer: 'kubernetes', setting: 'CHANGEWELL_AUTH_SERVICE_ACCOUNTS' },
  },
  ISSUER_UNAVAILABLE: {
    status: 503,
    title: 'Issuer unavailable',
    detail: ({ issuer, reason }) => `This node cannot reach issuer ${quoted(issuer)}: ${sentence(reason)} ` +
      'Your credentials may be valid. Try again later, or use another node.',
    headers: () => retryAfter(5),
    example: { issuer: 'corp', reason: 'https://login.example.com/keys returned status 503' },
  },
  HOST_NOT_ALLOWED: {
    status: 421,
    title: 'Host name not allowed',
    detail: ({ host }) => `This node does not accept requests without credentials for the host name ${quoted(host)}. Otherwise, web ` +
      'pages could use DNS rebinding to access the node. Use localhost or an IP address, or add the name to CHANGEWELL_ALLOWED_HOSTS.',
    example: { host: 'config.example' },
  },
  RIGHTS_CHANGED: {
    status: 409,
    title: 'Permissions changed during the read',
    detail: ({ revision }) => revision === undefined
      ? 'The permissions or credentials of this reader changed during the read. Reconnect with valid credentials and ' +
        'rebuild any local copy from GET /snapshot. The old copy may contain data that is now hidden, or lack data that is ' +
        'now visible.'
      : `Change ${revision} renames a tenant and thereby changes which data this reader can see. Rebuild any local copy from ` +
        'GET /snapshot. The old copy may contain data that is now hidden, or lack data that is now visible. To read only the ' +
        `history, continue after revision ${revision}.`,
    example: { identity: 'ann' },
  },
  CERTIFICATE_REFUSED: {
    status: 403,
    title: 'Client certificate rejected',
    detail: ({ reason }) => `Client certificate rejected: ${sentence(reason)} Use a valid client certificate signed by a CA in ` +
      'CHANGEWELL_CLIENT_CA, or connect without a certificate.',
    example: { reason: 'CERT_HAS_EXPIRED' },
  },
  PEER_CERTIFICATE: {
    status: 403,
    title: 'Peer certificate mismatch',
    detail: ({ reason }) => `The node cannot join: ${sentence(reason)} Issue a certificate for this node (changewell certs peer), ` +
      'or set CHANGEWELL_PEER_TLS_IDENTITY=any on all nodes.',
    example: { reason: 'its certificate is not valid for the host node-2.example' },
  },
} satisfies Partial<ErrorTable>

/** Explains why a client certificate does not identify a caller. Returns an empty text if `subject` is undefined. */
function unnamedCertificate (subject: string | undefined): string {
  if (subject === undefined) return ''
  const description = subject === '' ? 'without a subject' : subject
  return `The client certificate (${description}) does not identify a caller: it needs one common name or a subject alternative name. `
}

function roleAdvice (mayPropose: boolean): string {
  return mayPropose
    ? 'It can propose the change to a second person: add --propose to the command, or send "propose":true to POST /imports.'
    : 'An administrator can grant the role with a token, a rule or the policy file (CHANGEWELL_AUTH_POLICY).'
}
