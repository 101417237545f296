import { patchTypes } from '../model/json/patch/index.ts'
import { describeViolation } from '../model/schema-violation.ts'
import { describeRole } from '../plugins/auth/rights/rights.ts'
import { referenceTo } from '../plugins/http/references.ts'
import type { ErrorTable } from '../plugins/http/problems/render.ts'
import {
  checkName, howToFollowUp, inheritOrCreate, partNamed, quoted, receiptLocation, retryAfter, roleAdvice, sentence,
  unnamedCertificate,
} from './error-words.ts'
import { proposalErrors } from './proposal-errors.ts'
import { undoConflictDetail, undoRefusalAdvice } from './undo-words.ts'
import { count } from '../lib/amounts.ts'

const exampleReceipt = 'Aqs0k3yhRkL0Yh1cBxwAAAGVxW3fbAAAAZXFpM9sAAAAAAAAAC9tGm0b'

/**
 * The HTTP response for each error code in model/problem.ts. Each `detail` states what happened, then how to fix it.
 */
export const errors: ErrorTable = {
  BAD_REQUEST: {
    status: 400,
    title: 'Bad request',
    detail: ({ reason }) => `Bad request: ${sentence(reason)}`,
    example: { reason: 'the path "/%ff" is not valid percent-encoded UTF-8' },
  },
  INVALID_FIELD: {
    status: 400,
    title: 'Invalid field',
    detail: ({ field, reason }) => `The ${partNamed(field)} ${sentence(reason)}`,
    example: { field: '/changes/3/key', reason: 'must not be empty' },
  },
  INVALID_JSON: {
    status: 400,
    title: 'Invalid JSON',
    detail: ({ reason, offset }) => `Invalid JSON${offset === undefined ? '' : ` at byte ${offset}`}: ${sentence(reason)}`,
    example: { reason: "expected ',' or '}' after a member", offset: 17 },
  },
  INVALID_TEXT: {
    status: 400,
    title: 'Invalid text',
    detail: ({ offset, line }) => `The text is not valid UTF-8 at byte ${offset}, in line ${line}. Convert it to UTF-8, or encode ` +
      'binary data with Base64.',
    example: { offset: 17, line: 2 },
  },
  UNSUPPORTED_MEDIA_TYPE: {
    status: 415,
    title: 'Unsupported media type',
    detail: ({ mediaType, supported }) => `Unsupported media type: ${mediaType}. Send uncompressed ${supported === undefined
      ? 'JSON with Content-Type: application/json'
      : `UTF-8 with Content-Type: ${supported.join(' or ')}`}.`,
    headers: ({ supported = ['application/json'] }) => ({ accept: supported.join(', ') }),
    example: { mediaType: 'text/xml' },
  },
  NOT_ACCEPTABLE: {
    status: 406,
    title: 'Not acceptable',
    detail: ({ accept }) => `No response format matches Accept: ${accept}. Use application/json. Feeds also support ` +
      'text/event-stream and application/x-ndjson.',
    example: { accept: 'text/xml' },
  },
  BODY_TOO_LARGE: {
    status: 413,
    title: 'Request body too large',
    detail: ({ limitBytes }) => `The request body is larger than ${limitBytes} bytes. Split the request, or raise ` +
      'CHANGEWELL_BODY_BYTES_MAX on every node.',
    example: { limitBytes: 4_194_304 },
  },
  VALUE_TOO_LARGE: {
    status: 422,
    title: 'Value too large',
    detail: ({ limit, setting }) => `The new value would exceed the limit of ${limit}. Nothing was written. Split the value into ` +
      `several keys, or raise ${setting} on every node.`,
    example: { limit: '4194295 bytes', setting: 'CHANGEWELL_BODY_BYTES_MAX' },
  },
  HEADERS_TOO_LARGE: {
    status: 431,
    title: 'Request headers too large',
    detail: ({ limitBytes }) => `The request line and headers are larger than ${limitBytes} bytes. Send fewer or ` +
      'shorter headers, or a shorter URL. If a JWT is too large, let its issuer send fewer groups.',
    example: { limitBytes: 16_384 },
  },
  REQUEST_TIMEOUT: {
    status: 408,
    title: 'Request timeout',
    detail: ({ timeoutSeconds }) => `The complete request did not arrive within ${timeoutSeconds} seconds ` +
      '(CHANGEWELL_REQUEST_TIMEOUT_SECONDS). It was not processed. Send it again.',
    example: { timeoutSeconds: 60 },
  },
  IDEMPOTENCY_KEY_REUSED: {
    status: 422,
    title: 'Idempotency key reused',
    detail: ({ key }) => `Idempotency-Key ${quoted(key)} was already used for a different request. Use a new key for ` +
      'each write. Reuse a key only to retry the same write.',
    example: { key: '3f1c' },
  },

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

  ROUTE_NOT_FOUND: {
    status: 404,
    title: 'Route not found',
    detail: ({ method, path }) => `Route not found: ${method} ${path}. See /documentation for all routes. Encode a slash in a ` +
      'name as %2F, and configure proxies not to decode it.',
    example: { method: 'GET', path: '/chagnes' },
  },
  METHOD_NOT_ALLOWED: {
    status: 405,
    title: 'Method not allowed',
    detail: ({ method, path, allow }) => `${path} does not support ${method}. Supported methods: ${allow}.`,
    headers: ({ allow }) => allow.includes('PATCH') ? { allow, 'accept-patch': patchTypes.join(', ') } : { allow },
    example: { method: 'PATCH', path: '/changes', allow: 'GET, HEAD, POST' },
  },
  TENANT_NOT_FOUND: {
    status: 404,
    title: 'Tenant not found',
    detail: ({ tenant, deleted, revision }) => revision !== undefined
      ? `Tenant ${quoted(tenant)} did not exist at revision ${revision}. If the tenant was renamed, use its current name.`
      : deleted === true
        ? `The history has no deleted tenant ${quoted(tenant)}. If the tenant still exists, omit deleted=true.`
        : `Tenant ${quoted(tenant)} does not exist. Create it with POST /tenants. Create its parent tenants first.`,
    example: { tenant: 'acme/deployments' },
  },
  COLLECTION_NOT_FOUND: {
    status: 404,
    title: 'Collection not found',
    detail: ({ tenant, collection, deleted, revision }) => revision !== undefined
      ? `Tenant ${quoted(tenant)} had no collection ${quoted(collection)} at revision ${revision}.`
      : deleted === true
        ? `The history has no deleted collection ${quoted(collection)} in tenant ${quoted(tenant)}. If the collection still ` +
        'exists, omit deleted=true.'
        : `Tenant ${quoted(tenant)} has no collection ${quoted(collection)}. ${inheritOrCreate(tenant, 'POST /tenants/{tenant}/collections')}`,
    example: { tenant: 'acme', collection: 'settings' },
  },
  KEY_NOT_FOUND: {
    status: 404,
    title: 'Key not found',
    detail: ({ tenant, collection, key }) => `Key ${quoted(key)} does not exist in collection ${quoted(collection)} of tenant ` +
      `${quoted(tenant)}. ${inheritOrCreate(tenant, 'PUT')}`,
    example: { tenant: 'acme', collection: 'settings', key: 'checkout' },
  },
  LEASE_NOT_FOUND: {
    status: 404,
    title: 'Lease not found',
    detail: ({ lease }) => `Lease ${quoted(lease)} has ended, does not exist, or belongs to another identity. When a lease ends, ` +
      'its keys are deleted. Create a new lease, and write the keys again.',
    example: { lease: '5f1c0e9a7b3d2c41' },
  },
  SCHEMA_NOT_FOUND: {
    status: 404,
    title: 'Schema not found',
    detail: ({ tenant, collection, pattern }) => `Collection ${quoted(collection)} of tenant ${quoted(tenant)} has no schema for the pattern ` +
      `${quoted(pattern)}. List its schemas to see their patterns, and the tenants to which they belong.`,
    example: { tenant: 'acme', collection: 'config', pattern: 'db.*' },
  },
  REVISION_NOT_FOUND: {
    status: 404,
    title: 'Revision not found',
    detail: ({ revision, lastRevision }) => `Revision ${revision} does not exist. The latest revision on this node is ` +
      `${lastRevision}. Check the number. If this node is behind, retry or use another node.`,
    example: { revision: 12, lastRevision: 9 },
  },
  REVISION_TRIMMED: {
    status: 410,
    title: 'Revision no longer available',
    detail: ({ revision, oldest, previous }) => `The values at revision ${revision} are no longer available, because old changes were ` +
      'removed from the history. ' + (previous === undefined
        ? `The oldest available revision is ${oldest}.`
        : `This revision may be part of an atomic write. Use ${previous} for the state before it, or ${oldest} for the state after it.`),
    example: { revision: 120, oldest: 4999 },
  },
  TIME_TRIMMED: {
    status: 410,
    title: 'Time no longer available',
    detail: ({ time, oldest }) => `The values at ${time} are no longer available, because old changes were removed from the history. ` +
      (oldest === null ? 'The history is now empty.' : `The oldest available time is ${oldest}.`),
    example: { time: '2026-11-01T00:00:00.000Z', oldest: '2026-11-20T08:00:00.000Z' },
  },
  REVERT_TOO_LARGE: {
    status: 422,
    title: 'Revert too large',
    detail: ({ limit }) => `This revert exceeds the limit of ${limit}. Revert single collections or child tenants instead.`,
    example: { limit: '20000 changes' },
  },
  UNDO_TOO_LARGE: {
    status: 422,
    title: 'Undo too large',
    detail: ({ limit }) => `This undo exceeds the limit of ${limit}. Nothing was written. Revert single collections or child tenants instead.`,
    example: { limit: '20000 changes' },
  },
  REVERT_REFUSED: {
    status: 409,
    title: 'Revert refused',
    detail: ({ reason }) => `This import cannot pass as a revert, because ${reason}. Nothing was written. Remove "isRevert", or undo the write.`,
    example: { reason: 'no undo returns to earlier values with exactly these changes' },
  },
  PROMOTION_TOO_LARGE: {
    status: 422,
    title: 'Promotion too large',
    detail: ({ limit }) => `This promotion exceeds the limit of ${limit}. Nothing was written. Promote single collections or chosen keys instead.`,
    example: { limit: '10000 changes' },
  },
  REVISION_AHEAD: {
    status: 409,
    title: 'Requested revision ahead of this node',
    detail: ({ since, revision }) => `The request asks for changes after revision ${since}, but this node is at revision ${revision}. ` +
      'If the node is behind, retry or read from another node. If the revision is from another database, start again with GET /snapshot.',
    example: { since: 120, revision: 97 },
  },
  HISTORY_GONE: {
    status: 410,
    title: 'History no longer available',
    detail: ({ firstRevision }) => `Changes before revision ${firstRevision} are no longer available. Read GET /snapshot, then ` +
      'continue the feed from the revision of the snapshot.',
    headers: (_params, requestUrl) => ({ link: `<${referenceTo('/snapshot', requestUrl)}>; rel="alternate"` }),
    example: { firstRevision: 5000 },
  },
  INHERITANCE_CHANGED: {
    status: 410,
    title: 'Inheritance changed',
    detail: ({ revision }) => `The collections that the tenant inherits changed at revision ${revision}. Read GET /snapshot with ` +
      'inherit=true, then continue the feed from the revision of the snapshot.',
    example: { revision: 1042 },
  },
  REVISION_LOST: {
    status: 410,
    title: 'Revision lost',
    detail: ({ revision, restored }) => `Revision ${revision} no longer exists, because the data was restored from ` +
      `${restored === 0 ? 'a partial copy' : `an earlier copy that ends at revision ${restored}`}. ` +
      'Read GET /snapshot, then continue the feed from the revision of the snapshot.',
    headers: (_params, requestUrl) => ({ link: `<${referenceTo('/snapshot', requestUrl)}>; rel="alternate"` }),
    example: { revision: 5120, restored: 5000 },
  },
  BACKUP_OUTDATED: {
    status: 410,
    title: 'Backup too old to continue',
    detail: ({ reason }) => `New changes cannot be added to this backup: ${sentence(reason)} Create a new backup in ` +
      'another file with `changewell backup`.',
    example: { reason: 'it ends at revision 4000, but the history now starts at revision 5000' },
  },
  BACKUP_OTHER_CLUSTER: {
    status: 409,
    title: 'Backup of another cluster',
    detail: ({ backup, cluster }) => `The backup belongs to cluster ${backup}, but this is cluster ${cluster}. Create a new ` +
      'backup in another file with `changewell backup`.',
    example: { backup: '6aa1e34af74864e9', cluster: '0e9f9845fcc42f17' },
  },

  TENANT_EXISTS: {
    status: 409,
    title: 'Tenant already exists',
    detail: ({ tenant }) => `Tenant ${quoted(tenant)} already exists. Use it, or choose another name.`,
    example: { tenant: 'acme' },
  },
  TENANT_NOT_EMPTY: {
    status: 409,
    title: 'Tenant not empty',
    detail: ({ tenant, tenants, collections }) => `Tenant ${quoted(tenant)} contains ` +
      `${tenants === undefined ? 'tenants or collections' : `${count(tenants, 'tenant')} and ${count(collections!, 'collection')}`}. ` +
      'Delete them first, or delete everything with recursive=true.',
    example: { tenant: 'acme', tenants: 1, collections: 2 },
  },
  TENANT_NAME_TOO_LONG: {
    status: 409,
    title: 'Tenant name too long',
    detail: ({ tenant, bytes, limitBytes }) => `The rename would make the name of ${tenant === undefined
      ? 'a child tenant too long'
      : `tenant ${quoted(tenant)} ${bytes} bytes long`}. The limit is ${limitBytes} bytes of UTF-8. Choose a shorter name.`,
    example: { tenant: 'acme/deployments', bytes: 513, limitBytes: 512 },
  },
  TENANT_RENAMED: {
    status: 409,
    title: 'Tenant renamed during the write',
    detail: ({ tenant }) => `Tenant ${quoted(tenant)} was renamed or created after this write was authorized. Nothing was written. ` +
      'Send the changes again as a new write.',
    example: { tenant: '7' },
  },
  TENANT_MOVED: {
    status: 409,
    title: 'Tenant parent cannot change',
    detail: ({ tenant, name }) => `Tenant ${quoted(tenant)} cannot be renamed to ${quoted(name)}, because a rename cannot change the ` +
      'parent. Change only the part after the last slash.',
    example: { tenant: 'acme/deployments', name: 'globex/deployments' },
  },
  COLLECTION_EXISTS: {
    status: 409,
    title: 'Collection already exists',
    detail: ({ tenant, collection }) => `Tenant ${quoted(tenant)} already has a collection ${quoted(collection)}. Use it, or choose ` +
      'another name.',
    example: { tenant: 'acme', collection: 'settings' },
  },
  COLLECTION_NOT_EMPTY: {
    status: 409,
    title: 'Collection not empty',
    detail: ({ tenant, collection }) => `Collection ${quoted(collection)} of tenant ${quoted(tenant)} contains keys. Delete them first, ` +
      'or delete everything with recursive=true.',
    example: { tenant: 'acme', collection: 'settings' },
  },
  UNDO_CONFLICT: {
    status: 409,
    title: 'Data changed since the write',
    detail: undoConflictDetail,
    example: { tenant: 'acme', collection: 'settings', key: 'checkout', revision: 1047, undone: 1042, previous: 1041 },
  },
  MARK_CHANGED: {
    status: 412,
    title: 'Mark changed',
    detail: ({ tenant }) => `Another folder was applied to ${quoted(tenant)} since the plan was made. Nothing was written. ` +
      'Apply the folder again.',
    example: { tenant: 'acme' },
  },
  MARK_LIMIT_REACHED: {
    status: 409,
    title: 'Too many marks',
    detail: ({ limit }) => `The marks of all tenants have reached ${limit} bytes, and the caller has used its share of the reserve. ` +
      'Nothing was written. Delete tenants that are no longer needed, or apply one folder to their parent.',
    example: { limit: 67108864 },
  },
  PLAN_OUTDATED: {
    status: 412,
    title: 'Data changed since the preview',
    detail: ({ revision }) => `The data has changed since the preview and is now at revision ${revision}, so the request would make ` +
      'different changes. Nothing was written. Repeat the dry run, check the changes, and send the new `plan`.',
    example: { revision: 1050 },
  },
  PRECONDITION_FAILED: {
    status: 412,
    title: 'Precondition failed',
    detail: ({ tenant, collection, key, revision }) => `Key ${quoted(key)} in collection ${quoted(collection)} of tenant ` +
      `${quoted(tenant)} ${revision === 0 ? 'does not exist' : `is at revision ${revision}`}. Nothing was written. Read the key again, ` +
      'then retry with its current revision.',
    example: { tenant: 'acme', collection: 'settings', key: 'checkout', revision: 12 },
  },
  SETTINGS_CHANGED: {
    status: 412,
    title: 'Cluster settings changed',
    detail: () => 'The cluster settings no longer have the entity tag in If-Match. Nothing was changed. Read the settings again, ' +
      'then retry with their current ETag.',
    example: { expectedHash: '5f1d3a9c0b7e42d68a31c4f09e2b7d55' },
  },
  PATCH_FAILED: {
    status: 409,
    title: 'Patch does not fit the value',
    detail: ({ op, reason }) => `The ${op === undefined ? 'patch' : `operation ${quoted(op)} of the patch`} failed: ${sentence(reason)} ` +
      'Nothing was written. Read the key, and adapt the patch to its current value.',
    example: { op: 'replace', reason: '"/retries" does not exist' },
  },
  VALUE_NOT_TEXT: {
    status: 409,
    title: 'Value is not a text',
    detail: ({ key }) => `The value of key ${quoted(key)} is not a JSON string, or contains an unpaired surrogate. To read it as ` +
      'JSON, remove /text from the URL.',
    example: { key: 'checkout' },
  },

  ...proposalErrors,
  CONSUL_UNSUPPORTED: {
    status: 501,
    title: 'Consul feature not supported',
    detail: ({ feature }) => `Changewell does not support ${feature}. It has only the key-value API of Consul, without sessions, ` +
      'transactions and service discovery. Disable this feature in the client.',
    example: { feature: 'PUT /v1/session/create' },
  },
  CONSUL_DISABLED: {
    status: 403,
    title: 'Consul API not enabled',
    detail: ({ reason }) => `The key-value API of Consul needs one tenant, but ${reason}. Set CHANGEWELL_CONSUL_TENANT on every ` +
      'node, or send a token with rights on exactly one tenant.',
    example: { reason: 'the request has no valid token' },
  },
  CONSUL_TENANT_MISSING: {
    status: 503,
    title: 'Tenant of the Consul API not found',
    detail: ({ tenant }) => `Tenant ${quoted(tenant)} does not exist on this node. Create the tenant, or correct ` +
      'CHANGEWELL_CONSUL_TENANT or the rights of the token.',
    headers: () => retryAfter(5),
    example: { tenant: 'acme/production' },
  },
  CONSUL_KEY_INHERITED: {
    status: 409,
    title: 'Key is inherited',
    detail: ({ path, from }) => `The key ${quoted(path)} is inherited from tenant ${quoted(from)}. Delete it there, or override it.`,
    example: { path: 'config/application/timeout', from: 'acme' },
  },
  ORIGIN_NOT_ALLOWED: {
    status: 403,
    title: 'Origin not allowed',
    detail: ({ origin }) => `Web pages of the origin ${quoted(origin)} cannot use this route. Add the origin to CHANGEWELL_ALLOWED_ORIGINS.`,
    example: { origin: 'https://shop.example' },
  },

  LEASE_LIMIT_REACHED: {
    status: 409,
    title: 'Lease limit reached',
    detail: ({ kind, limit }) => `The limit of ${limit} ${kind} is reached. Nothing was written. Revoke leases or delete keys that are ` +
      'no longer needed, or write keys with ttlSeconds, which has no such limit.',
    example: { kind: 'keys in one lease', limit: 1000 },
  },
  QUOTA_EXCEEDED: {
    // As in RFC 4331. Clients would split the request after 413, ask for credentials after 403, and retry after 503.
    status: 507,
    title: 'Tenant quota exceeded',
    detail: ({ tenant, limit, max, current, added }) => {
      const amount = (number: number): string => count(number, limit === 'keysMax' ? 'key' : 'byte')
      const excess = current === undefined
        ? `This write would exceed the limit of ${amount(max)} for tenant ${quoted(tenant)} and its child tenants (${limit}). `
        : `Tenant ${quoted(tenant)} and its child tenants have ${amount(current)}. This write would add ${added}, but the ` +
          `limit is ${max} (${limit}). `
      return `${excess}Nothing was written. Delete keys that are no longer needed, or ask an administrator to raise the limit ` +
        'with PUT /cluster/settings.'
    },
    example: { tenant: 'acme', limit: 'keysMax', max: 1000, current: 998, added: 3 },
  },
  INVALID_SCHEMA: {
    status: 422,
    title: 'Invalid schema',
    detail: ({ reason }) => `The schema is invalid: ${sentence(reason)}`,
    example: { reason: '/properties/retries/minimum must be number' },
  },
  SCHEMA_VIOLATED: {
    status: 422,
    title: 'Schema violation',
    detail: ({ violations: [first, ...others], existing }) => `${existing ? 'Existing values violate the new' : 'The write violates a'} schema` +
      `${first === undefined ? '' : `: ${describeViolation(first)}`}${others.length === 0 ? '' : `, and ${others.length} more in \`violations\``}. ` +
      `Nothing was written. Correct the values${existing ? ', or set the schema with force=true' : ' or the schema'}.`,
    example: {
      violations: [{
        tenant: 'acme', collection: 'config', key: 'http', pointer: '/timeoutMs', rule: 'type', message: 'must be integer', value: '25O', pattern: 'http', from: 'acme',
      }],
    },
  },
  SCHEMA_TOO_SLOW: {
    status: 422,
    title: 'Schema check too slow',
    detail: ({ from, collection, pattern, existingSeconds }) => `The check against the schema ${quoted(pattern)} of collection ${quoted(collection)} ` +
      `of tenant ${quoted(from)} takes too long. Nothing was written. ${existingSeconds === undefined
        ? 'Simplify its patterns, references and alternatives, or write a smaller value.'
        : `The existing values need more than ${count(existingSeconds, 'second')}. Check them with a dry run, which has more time, then force the schema.`}`,
    example: { from: 'acme', collection: 'config', pattern: 'db.*' },
  },
  WRITE_REJECTED: {
    status: 422,
    title: 'Write rejected by a validation hook',
    detail: ({ hook, plugin, reason }) => `${checkName(hook, plugin)} rejected the write: ${sentence(reason)} Nothing was written.` +
      (plugin === undefined ? ' GET /cluster/settings lists the hooks.' : ''),
    example: { hook: 'naming', reason: 'keys must be lower case' },
  },
  SHARE_EXCEEDED: {
    status: 429,
    title: 'Share exceeded',
    detail: ({ resource, limit, remedy }) => `This request exceeds your share of ${limit} ${resource}. The rest is reserved for ` +
      `other callers. ${sentence(remedy)}`,
    headers: ({ retryAfterSeconds = 1 }) => retryAfter(retryAfterSeconds),
    example: { resource: 'bytes of request bodies', limit: 268_435_456, remedy: 'Send fewer large requests at a time.' },
  },
  MOVE_REFUSED: {
    status: 409,
    title: 'Move refused',
    detail: ({ reason }) => `This node does not take over the stream: ${sentence(reason)} Keep reading the old stream.`,
    example: { reason: 'it is not ready' },
  },
  TOO_MANY_READERS: {
    status: 429,
    title: 'Too many readers',
    detail: ({ setting, limit, openFilesMax }) => `This node has reached its limit of ${count(limit, 'reader')} (${setting}). Retry later, use ` +
      `another node, or raise the limit${openFilesMax === undefined ? '' : ` of ${openFilesMax} open files, which has lowered this setting`}.`,
    headers: () => retryAfter(1),
    example: { setting: 'CHANGEWELL_STREAMS_MAX', limit: 12_000 },
  },
  TOO_MUCH_UNCOMMITTED: {
    status: 503,
    title: 'Too much uncommitted data',
    detail: ({ limitBytes }) => `About ${limitBytes} bytes of writes are waiting for a quorum or for validation hooks ` +
      '(CHANGEWELL_UNCOMMITTED_BYTES_MAX). This write was not started. Retry shortly. If the error persists, check the other nodes ' +
      'and the validation hooks.',
    headers: () => retryAfter(1),
    example: { limitBytes: 67_108_864 },
  },
  TOO_MANY_WRITES: {
    status: 503,
    title: 'Too many pending writes',
    detail: ({ limit }) => `This node has reached its limit of ${count(limit, 'pending write')} (CHANGEWELL_WRITES_PENDING_MAX). ` +
      'This write was not started. Retry shortly.',
    headers: () => retryAfter(1),
    example: { limit: 10_000 },
  },
  QUEUE_FULL: {
    status: 503,
    title: 'Write queue full',
    detail: ({ setting, limit }) => `The write queue of this node is full (${setting} is ${limit}). This write was not queued. ` +
      'Retry later, or use another node.',
    headers: () => retryAfter(1),
    example: { setting: 'CHANGEWELL_QUEUE_WRITES_MAX', limit: 10_000 },
  },
  TOO_MANY_WAITERS: {
    status: 503,
    title: 'Too many writes waiting for locks',
    detail: ({ limit }) => `This node has reached its limit of ${count(limit, 'write')} waiting for locks ` +
      '(CHANGEWELL_LOCK_WAITERS_MAX). This write was not started. Retry shortly, or check GET /locks for the lock holders.',
    headers: () => retryAfter(1),
    example: { limit: 10_000 },
  },
  LOCK_TIMEOUT: {
    status: 503,
    title: 'Lock wait timeout',
    detail: ({ waitSeconds }) => `This write waited ${count(waitSeconds, 'second')} (CHANGEWELL_LOCK_WAIT_SECONDS) for other writes to ` +
      'the same key, collection or tenant. This write was not started. Retry shortly, or check GET /locks for the lock holder.',
    headers: () => retryAfter(1),
    example: { waitSeconds: 5 },
  },
  HOOK_FAILED: {
    status: 503,
    title: 'Validation hook failed',
    detail: ({ hook, plugin, reason }) => `${checkName(hook, plugin)} failed: ${sentence(reason)} Nothing was written. Retry shortly. If ` +
      `the error persists, an administrator must fix ${plugin === undefined ? 'the hook or its settings' : 'the plugin'}.`,
    headers: () => retryAfter(1),
    example: { hook: 'naming', reason: 'no response within 2000 ms' },
  },
  SCHEMA_CHECKS_BUSY: {
    status: 503,
    title: 'Too many schema checks',
    detail: ({ waitSeconds }) => `No worker was available for a schema check within ${count(waitSeconds, 'second')}. Nothing was written. ` +
      'Retry shortly. If the error persists, simplify the slow schemas.',
    headers: () => retryAfter(1),
    example: { waitSeconds: 5 },
  },
  WRITE_TIMEOUT: {
    status: 504,
    title: 'Write timeout',
    detail: ({ timeoutSeconds, receipt }) => `The write was not confirmed within ${count(timeoutSeconds, 'second')}. It may still ` +
      `commit. ${howToFollowUp(receipt)}`,
    headers: ({ receipt }, requestUrl) => ({ ...retryAfter(1), ...receiptLocation(receipt, requestUrl) }),
    example: { timeoutSeconds: 10, receipt: exampleReceipt },
  },
  WRITE_EXPIRED: {
    status: 503,
    title: 'Write deadline exceeded',
    detail: ({ deadline }) => `The write was not applied before its deadline (${deadline}), and this attempt can no longer be applied. ` +
      'Repeat the request. If it had an Idempotency-Key, use the same key: an earlier attempt may have been applied.',
    headers: () => retryAfter(1),
    example: { deadline: '2026-11-23T21:12:16.364Z' },
  },
  OUTCOME_UNKNOWN: {
    status: 504,
    title: 'Write outcome unknown',
    detail: ({ reason, receipt }) => `This node accepted the write but could not complete it: ${sentence(reason)} It may still ` +
      `commit. ${howToFollowUp(receipt)}`,
    headers: ({ receipt }, requestUrl) => ({ ...retryAfter(10), ...receiptLocation(receipt, requestUrl) }),
    example: { reason: 'the write queue file is not writable (no space left on device)', receipt: exampleReceipt },
  },
  RECEIPT_NOT_FOUND: {
    status: 404,
    title: 'Receipt not found',
    detail: ({ reason }) => `Receipt not found: ${sentence(reason)} Send the complete receipt from the response to the write.`,
    example: { reason: 'its checksum is wrong' },
  },
  RECEIPT_GONE: {
    status: 410,
    title: 'Receipt expired',
    detail: ({ keptUntil }) => `The outcome of this write was kept until ${keptUntil} (CHANGEWELL_RECEIPT_SECONDS, ` +
      'CHANGEWELL_IDEMPOTENCY_SECONDS). Check the data before you retry the write.',
    example: { keptUntil: '2026-11-23T22:12:16.364Z' },
  },
  CLOCK_JUMP: {
    status: 503,
    title: 'Implausible clock',
    detail: ({ now, newest, daysMax }) => `The clock of the leader (${now}) is more than ${daysMax} days ahead of the newest change ` +
      `(${newest}). Nothing was written, but reads still work. If the clock is wrong, correct it. Writes then resume ` +
      'automatically. If it is right, restart the node with a higher CHANGEWELL_CLOCK_JUMP_DAYS_MAX.',
    headers: () => retryAfter(10),
    example: { now: '2036-11-23T22:12:16.364Z', newest: '2026-11-23T22:12:16.364Z', daysMax: 180 },
  },
  DISK_FULL: {
    status: 503,
    title: 'Disk almost full',
    detail: ({ freeBytes, neededBytes }) => `The disk of the data directory has ${freeBytes} bytes free, but this node requires ` +
      `${neededBytes} (CHANGEWELL_DISK_FREE_BYTES_MIN). Nothing was written, but reads still work. Free some space. Writes ` +
      'then resume automatically.',
    headers: () => retryAfter(10),
    example: { freeBytes: 104857600, neededBytes: 268435456 },
  },
  MEMBER_NOT_FOUND: {
    status: 404,
    title: 'Member not found',
    detail: ({ id }) => `Node ${id} is not a member of this cluster. GET /cluster/members lists the members.`,
    example: { id: '7f3b2c4d5e6f7081' },
  },
  MEMBER_NAME_AMBIGUOUS: {
    status: 409,
    title: 'Ambiguous member name',
    detail: ({ name, ids }) => `Several members have the name ${quoted(name)}: ${ids.join(', ')}. Use the id instead.`,
    example: { name: 'node-1', ids: ['7f3b2c4d5e6f7081', 'c7c05f35f08cfb68'] },
  },
  NODE_REMOVED: {
    status: 410,
    title: 'Node removed',
    detail: ({ id }) => `Node ${id} was removed from the cluster, and node ids cannot be reused. Start the node with an empty data ` +
      'directory to join with a new id.',
    example: { id: '7f3b2c4d5e6f7081' },
  },
  LAST_VOTER: {
    status: 409,
    title: 'Last remaining voter',
    detail: ({ id }) => `Node ${id} is the last voter, and the cluster needs at least one voter. Add another voter first.`,
    example: { id: '7f3b2c4d5e6f7081' },
  },
  MAJORITY_AT_RISK: {
    status: 409,
    title: 'Voter needed for a majority',
    detail: ({ id, unreachable }) => `Without the vote of node ${id}, the cluster would have no majority. Start the unreachable voters, or ` +
      `first run \`changewell member remove ${unreachable.join(' ')}\`.`,
    example: { id: '7f3b2c4d5e6f7081', unreachable: ['c7c05f35f08cfb68'] },
  },
  NO_LEADER: {
    status: 503,
    title: 'No leader available',
    detail: ({ reason }) => `No leader is available: ${sentence(reason)} Retry shortly. Pages of the feed and reads with consistency=local still work.`,
    headers: () => retryAfter(1),
    example: { reason: 'only 1 of 3 voters are reachable and 2 are required' },
  },
  NO_MAJORITY: {
    status: 503,
    title: 'No majority of voters',
    detail: ({ reason }) => `The members of the cluster cannot change: ${sentence(reason)} Start the unreachable nodes again with their ` +
      'data. If their data is lost, stop this node and run `changewell recover` to start a new cluster with the data ' +
      'of this node.',
    headers: () => retryAfter(10),
    example: { reason: 'only 1 of 3 voters are reachable and 2 are required' },
  },
  NO_SUCCESSOR: {
    status: 409,
    title: 'Leadership transfer failed',
    detail: ({ reason }) => `Leadership was not transferred: ${sentence(reason)} GET /cluster/members lists the voters and their ` +
      'replication progress.',
    example: { reason: 'there is no other voter' },
  },
  NODE_LOST_DATA: {
    status: 409,
    title: 'Node lost its data',
    detail: ({ id }) => `Node ${id} is a member that held data, but its data directory is now empty. It cannot safely rejoin with the ` +
      'same id. Delete the data directory to join with a new id, then remove the old member.',
    example: { id: '7f3b2c4d5e6f7081' },
  },
  ADDRESS_UNREACHABLE: {
    status: 422,
    title: 'Node address unreachable',
    detail: ({ id, address, by, reason }) => `Node ${id} advertises ${address}, but node ${by} cannot connect to this address: ` +
      `${sentence(reason)} Set CHANGEWELL_ADVERTISE on node ${id} to an address that members can reach, such as 10.0.0.7:9001. Behind ` +
      'NAT or in a container, use the published port of the host. CHANGEWELL_PEER_HOST must not be a loopback address.',
    example: { id: '7f3b2c4d5e6f7081', address: '172.17.0.2:9001', by: '0a1b2c3d4e5f6071', reason: 'connect ECONNREFUSED 172.17.0.2:9001' },
  },
  WRONG_CLUSTER: {
    status: 409,
    title: 'Wrong cluster',
    detail: ({ wanted, clusterId }) => `This is cluster ${clusterId}, but the joining node expects cluster ${wanted}. On the joining ` +
      'node, point CHANGEWELL_JOIN or the discovery provider to members of the expected cluster.',
    example: { wanted: '9f86d081884c7d65', clusterId: '60303ae22b998861' },
  },
  NODE_TOO_OLD: {
    status: 409,
    title: 'Node too old',
    detail: ({ id, supported, clusterVersion }) => `The cluster has version ${clusterVersion}, but node ${id} supports only ` +
      `version ${supported}. Start the node with the same release as the members, and without CHANGEWELL_CLUSTER_VERSION_MAX.`,
    example: { id: '7f3b2c4d5e6f7081', supported: 1, clusterVersion: 2 },
  },
  CLUSTER_VERSION_TOO_LOW: {
    status: 409,
    title: 'Cluster upgrade not complete',
    detail: ({ required, clusterVersion }) => `This request needs cluster version ${required}, but the cluster has version ` +
      `${clusterVersion}. Nothing was written. Upgrade all members, then retry. \`changewell status\` shows which members remain.`,
    example: { required: 2, clusterVersion: 1 },
  },
  REVISION_TIMEOUT: {
    status: 504,
    title: 'Minimum revision not reached',
    detail: ({ wanted, revision, timeoutSeconds }) => `This node is at revision ${revision} and did not reach revision ${wanted} ` +
      `(Changewell-Min-Revision) within ${count(timeoutSeconds, 'second')}. Retry, or use another node.`,
    headers: () => retryAfter(1),
    example: { wanted: 1234, revision: 1200, timeoutSeconds: 10 },
  },
  OVERLOADED: {
    status: 503,
    title: 'Node overloaded',
    detail: ({ delayMs, limitMs }) => `The event loop delay of this node is ${delayMs} ms, above the limit of ${limitMs} ms ` +
      '(CHANGEWELL_EVENT_LOOP_DELAY_MS_MAX). Retry shortly, or use another node.',
    headers: () => retryAfter(1),
    example: { delayMs: 812, limitMs: 500 },
  },
  DRAINING: {
    status: 503,
    title: 'Node draining',
    detail: ({ reason }) => `This node is out of service: ${sentence(reason)} Use another node.`,
    headers: ({ retryAfterSeconds = 5 }) => retryAfter(retryAfterSeconds),
    example: { reason: 'the node is shutting down' },
  },
  NODE_STALE: {
    status: 503,
    title: 'Node out of date',
    detail: ({ reason }) => `This node may lack the newest changes: ${sentence(reason)} Keep your data, and continue on another node. Pages of the feed and reads with consistency=local still work.`,
    headers: () => retryAfter(1),
    example: { reason: 'the disk does not respond' },
  },
  NOT_READY: {
    status: 503,
    title: 'Node not ready',
    detail: ({ reason }) => `This node is not ready: ${sentence(reason)} Retry shortly, or use another node.`,
    headers: () => retryAfter(1),
    example: { reason: 'a snapshot is being installed' },
  },
  STORAGE_FAILED: {
    status: 503,
    title: 'Storage failure',
    detail: ({ reason }) => `The storage of this node failed: ${sentence(reason)} Check the disk and the log output of this node. Use another ` +
      'node until this node is repaired.',
    headers: () => retryAfter(10),
    example: { reason: 'no space left on device' },
  },
  PLUGIN_ERROR: {
    status: 500,
    title: 'Error from a plugin',
    detail: ({ plugin, status, reason }) => `Plugin ${quoted(plugin)} ended the request with status ${status}: ${sentence(reason)}`,
    example: { plugin: 'owner', status: 500, reason: 'an unexpected error occurred' },
  },
  INTERNAL: {
    status: 500,
    title: 'Internal error',
    detail: ({ requestId }) => `An unexpected error occurred. The log output of the node contains the details for request ${requestId}. Please ` +
      'report this error.',
    example: { requestId: 'req-1' },
  },
}
