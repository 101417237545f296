import { hiddenText, isSealed } from '../model/sealed/format.ts'

const hiddenJson = JSON.stringify(hiddenText)

/**
 * Replaces the plain versions of a value with a placeholder if one version is sealed. They are then known secrets,
 * whether they come before the sealing or after it, as in its undo. Even a review hides them.
 *
 * @param versions JSON texts. Undefined stands for no value.
 */
export function hideUnsealed<Versions extends Array<string | undefined>> (...versions: Versions): Versions {
  if (!versions.some((json) => json !== undefined && isSealed(json))) return versions
  return versions.map((json) => json === undefined || isSealed(json) ? json : hiddenJson) as Versions
}
