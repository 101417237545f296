import { isDecimal } from '../../model/names.ts'
import type { ProtectionList } from '../../presentation/protection.ts'
import type { Tenant } from '../../presentation/responses.ts'
import { callOnce } from './call.ts'
import { explainOldNode } from './old-node.ts'
import { tenantPath } from './paths.ts'

export const protectionsPath = '/protections?consistency=linearizable'

/** Sends a request about protections or freezes. */
export async function callProtection<Body> (url: string, method: string, path: string, body?: object): Promise<Body> {
  return await callOnce<Body>(url, method, path, body).catch(explainOldNode('protections and freezes'))
}

export async function listProtections (url: string): Promise<ProtectionList> {
  return await callProtection(url, 'GET', protectionsPath)
}

/** The list has only names. A protection can outlive its tenant, so a name is not looked up. */
export async function tenantNameOf (url: string, reference: string): Promise<string> {
  return isDecimal(reference) ? (await callOnce<Tenant>(url, 'GET', tenantPath(reference))).name : reference
}
