/*
 * The responses of the HTTP API, for the command line and the console. They are derived from the schemas of the routes,
 * so the compiler finds each use of a renamed field. The imports are only types, and load no code of the server.
 */
import type { Static } from 'typebox'
import type { auditPage } from '../plugins/api/access/audit.ts'
import type { issuerList } from '../plugins/api/access/issuers.ts'
import type { loginToken } from '../plugins/api/access/login.ts'
import type { recipientList } from '../plugins/api/access/recipients.ts'
import type { ruleList, writtenRule } from '../plugins/api/access/rules.ts'
import type {
  authorization, deviceFlow, pending, session, signInIssuers, signOut,
} from '../plugins/api/access/sso.ts'
import type { created, revokedTokens, tokenPage } from '../plugins/api/access/tokens.ts'
import type { reply } from '../plugins/api/changes/body.ts'
import type { clusterHealth } from '../plugins/api/cluster/health.ts'
import type { healthCheckTest } from '../plugins/features/delivery/routes/health-check-test.ts'
import type { cluster, updatedSettings } from '../plugins/api/cluster/schemas.ts'
import type { slowWrites } from '../plugins/api/cluster/slow-writes.ts'
import type { list as collections } from '../plugins/api/collections.ts'
import type { list as consumers } from '../plugins/features/delivery/routes/consumers/index.ts'
import type { Health as health } from '../plugins/api/health/report.ts'
import type { history, reverted } from '../plugins/api/history/index.ts'
import type { history as tenantHistory } from '../plugins/api/history/tenant-history.ts'
import type { tenantRollouts } from '../plugins/features/delivery/routes/tenant-rollouts.ts'
import type { undone } from '../plugins/api/history/undo.ts'
import type { imported } from '../plugins/api/imports.ts'
import type { list as keys } from '../plugins/api/keys/index.ts'
import type { leasePage, revokedLease } from '../plugins/api/leases/index.ts'
import type { leftOut } from '../plugins/features/git/routes/left-out.ts'
import type { locksReply } from '../plugins/api/locks.ts'
import type { promoted } from '../plugins/api/promotions.ts'
import type { proposalEffects } from '../plugins/features/delivery/routes/proposals/effects.ts'
import type {
  eventPage, proposalDetails, proposalPage, rolloutDetails, rolloutPage,
} from '../plugins/features/delivery/routes/proposals/schemas.ts'
import type { submitted } from '../plugins/api/submission.ts'
import type { queueSchema } from '../plugins/api/queue.ts'
import type { reach } from '../plugins/api/reach.ts'
import type { checked, list as schemas } from '../plugins/features/schemas/routes/index.ts'
import type { setResult } from '../plugins/features/schemas/routes/put.ts'
import type { list as tenants } from '../plugins/api/tenants.ts'
import type { result } from '../plugins/api/transactions.ts'
import type { usage } from '../plugins/api/usage.ts'
import type { authState } from '../plugins/api/access/mode.ts'
import type { everyone } from '../plugins/api/whoami.ts'
import type { changePage, writtenKey } from '../plugins/http/route-schemas.ts'
import type { Responsible } from './author-text.ts'
import type { Consumer, ConsumerList } from '../model/consumer.ts'
import type { PlanNote, PlanNotes } from '../model/plan-note.ts'
import type { Violation, Violations } from '../model/schema-violation.ts'

/** Makes the fields optional that nodes of earlier releases omit. */
type Newer<Body, Fields extends keyof Body> = Omit<Body, Fields> & Partial<Pick<Body, Fields>>

/** Numbers can lose digits, so programs keep stored values as text. `Value` is the type of this text. */
type WithValues<Body, Value> = Body extends object
  ? { [Field in keyof Body]: Field extends ValueField ? Value : WithValues<Body[Field], Value> }
  : Body

type ValueField = 'data' | 'before' | 'inherited' | 'schema'

export type TenantPage = Static<typeof tenants>
export type Tenant = TenantPage['tenants'][number]
export type CollectionPage = Static<typeof collections>
export type Collection = CollectionPage['collections'][number]
export type KeyPage<Value = unknown> = WithValues<Static<typeof keys>, Value>
export type Key<Value = unknown> = KeyPage<Value>['keys'][number]
export type SchemaList<Value = unknown> = WithValues<Static<typeof schemas>, Value>
export type Reach = Static<typeof reach>
export type LeasePage = Static<typeof leasePage>
export type Lease = LeasePage['leases'][number]
export type RevokedLease = Static<typeof revokedLease>
export type Usage = Static<typeof usage>

export type ChangePage<Value = unknown> = WithValues<Static<typeof changePage>, Value>
export type Change<Value = unknown> = ChangePage<Value>['changes'][number]
export type KeyHistory<Value> = WithValues<Static<typeof history>, Value>
export type TenantRollouts = Static<typeof tenantRollouts>
export type LeftOut = Static<typeof leftOut>
export type LeftOutItem = LeftOut['items'][number]
export type TenantHistory<Value> = WithValues<Static<typeof tenantHistory>, Value>

export type WrittenKey = Static<typeof writtenKey>
export type WrittenChanges = Static<typeof reply>
export type WrittenSchema = Static<typeof setResult>
export type CheckedValue = Static<typeof checked>
export type Transaction = Static<typeof result>
export type Import = Static<typeof imported>
export type Promotion<Value = unknown> = WithValues<Static<typeof promoted>, Value>
export type Revert<Value = unknown> = Newer<WithValues<Static<typeof reverted>, Value>, 'notes'>
export type Undo<Value = unknown> = WithValues<Static<typeof undone>, Value>

export type Submitted = Static<typeof submitted>
export type ProposalPage = Static<typeof proposalPage>
export type ProposalSummary = ProposalPage['proposals'][number]
export type ProposalDetails<Value = unknown> = WithValues<Static<typeof proposalDetails>, Value>
export type ProposalEffects = Static<typeof proposalEffects>
export type ProposalEventPage = Static<typeof eventPage>
export type RolloutPage = Static<typeof rolloutPage>
export type RolloutDetails = Static<typeof rolloutDetails>
export type RolloutProgram = NonNullable<RolloutDetails['programs']>[number]
export type Staging = NonNullable<Import['staging']>
export type Forecast = NonNullable<Staging['forecast']>

type CurrentCluster = Static<typeof cluster>
export type Member = Newer<CurrentCluster['members'][number], 'name'>
export type Cluster = Newer<Omit<CurrentCluster, 'members'>, 'clusterVersion' | 'clusterVersionSupported'> & { members: Member[] }
export type Health = Newer<Static<typeof health>, 'clusterVersionMax' | 'databaseBytes' | 'diskFreeBytes'>
export type ClusterHealth = Static<typeof clusterHealth>
export type HealthCheckTest = Static<typeof healthCheckTest>
export type Settings = Static<typeof updatedSettings>
export type SlowWrites = Static<typeof slowWrites>
export type WriteLocks = Static<typeof locksReply>
export type WriteQueue = Static<typeof queueSchema>

export type AuthState = Static<typeof authState>
export type Callers = Static<typeof everyone>
export type Caller = Callers['identities'][number]
export type TokenPage = Static<typeof tokenPage>
export type Token = TokenPage['tokens'][number]
export type IssuedToken = Static<typeof created>
export type RevokedTokens = Static<typeof revokedTokens>
export type RuleList = Static<typeof ruleList>
export type Rule = Static<typeof writtenRule>
export type RecipientList = Static<typeof recipientList>
export type RegisteredRecipient = RecipientList['recipients'][number]
export type IssuerList = Static<typeof issuerList>
export type Issuer = IssuerList['issuers'][number]
export type AuditPage = Static<typeof auditPage>

export type LoginToken = Static<typeof loginToken>
export type SignInIssuers = Static<typeof signInIssuers>
export type Authorization = Static<typeof authorization>
export type DeviceFlow = Static<typeof deviceFlow>
export type PendingSignIn = Static<typeof pending>
export type Granted = Static<typeof session>
export type SignOut = Static<typeof signOut>

/** Compiles only if `Body` has each field of `Own`. */
type HasFields<Body, Own extends { [Field in keyof Own]: Field extends keyof Body ? unknown : never }> = Own

/** The server declares these parts of responses itself, and the programs use its types. */
export type SharedWithServer = [
  HasFields<Static<typeof consumers>, ConsumerList>, HasFields<Static<typeof consumers>['consumers'][number], Consumer>,
  HasFields<Undo, PlanNotes>, HasFields<Undo['notes'][number], PlanNote>,
  HasFields<CheckedValue, Violations>, HasFields<CheckedValue['violations'][number], Violation>,
  HasFields<Change, Responsible>
]
