import { hash } from 'node:crypto'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { markerVariable } from '../../processes/program.ts'
import type { KeyValue, Opener } from '../../sealing/opener.ts'
import { isSealed } from '../../../model/sealed/format.ts'

export type Variables = Map<string, string>

export interface OpenedValues {
  /** Sealed values are not opened. */
  variables: Variables
  /** The same variables with opened values. They stay the same if a value is only sealed again. */
  opened: Variables
}

/** Variables with which a writer could run other code on the machine, or make the program trust other servers. */
const dangerous = new RegExp(`^(${[
  'PATH|HOME|SHELL|IFS|PS4|SHELLOPTS|BASHOPTS|BASH_.*|ZDOTDIR|CDPATH|PAGER|EDITOR|VISUAL|BROWSER|XDG_CONFIG_.*',
  'LD_.*|DYLD_.*|GLIBC_TUNABLES|GCONV_PATH|LOCPATH|NLSPATH|HOSTALIASES',
  'NODE_(OPTIONS|PATH|EXTRA_CA_CERTS|TLS_REJECT_UNAUTHORIZED|REPL_.*)|[nN][pP][mM]_[cC][oO][nN][fF][iI][gG]_.*',
  'PYTHON(PATH|HOME|STARTUP|USERBASE|WARNINGS|BREAKPOINT|INSPECT|EXECUTABLE|PLATLIBDIR|PYCACHEPREFIX)',
  'PERL5?(OPT|LIB|DB)|RUBY(OPT|LIB|PATH)|GEM_(HOME|PATH)|BUNDLE_GEMFILE|PHPRC|PHP_INI_SCAN_DIR|LUA_(INIT|C?PATH).*',
  'CLASSPATH|JAVA_(HOME|OPTS|TOOL_OPTIONS)|_JAVA_OPTIONS|JDK_JAVA_OPTIONS|DOTNET_STARTUP_HOOKS|CORECLR_.*',
  'OPENSSL_.*|SSL_CERT_(FILE|DIR)|SSLKEYLOGFILE|(CURL|REQUESTS)_CA_BUNDLE',
  'GIT_(SSH.*|CONFIG.*|EXEC_PATH|ASKPASS|PROXY_COMMAND|EXTERNAL_DIFF)|SSH_ASKPASS|CHANGEWELL_.*',
].join('|')})$`)

/** Linux refuses to start a program with a longer variable. */
const variableBytesMax = 128 * 1024 - 2

export function isDangerous (name: string): boolean {
  return dangerous.test(name)
}

/** Returns false for a value that a variable cannot hold. */
export function isText (value: string): boolean {
  return !/[\0\p{Surrogate}]/u.test(value)
}

/** A string becomes its text, and another value its JSON. */
export function variableText (json: string): string {
  return json.startsWith('"') ? JSON.parse(json) as string : json
}

/**
 * Returns a variable for each key.
 *
 * @param allowed names that may be set although they are dangerous
 * @throws ExplainedError with all keys that cannot be variables
 */
export function variablesOf (values: KeyValue[], allowed: readonly string[]): Variables {
  const variables = new Map(values.map(({ key, data }) => [key, variableText(data)]))
  const faults = [...variables].flatMap(([name, value]) => {
    const key = `the key ${JSON.stringify(name)}`
    if (name.includes('=')) return `${key} contains "=", so it cannot be a variable. Rename it.`
    if (name === markerVariable) return `${key} is reserved for this command. Rename it.`
    if (isDangerous(name) && !allowed.includes(name)) return `${key} could take over the program. Delete it, or add --allow ${name}.`
    if (!isText(value)) return `${key} contains a null character or invalid Unicode. Encode the value, for example with Base64.`
    return Buffer.byteLength(name + value) > variableBytesMax ? `${key} exceeds 128 KiB. Deliver it as a file with changewell sync.` : []
  })
  if (faults.length > 0) throw new ExplainedError(faults.join('\n'))
  return variables
}

/**
 * Returns the variables for the program. Only those of `variablesOf` may be stored, because they are still sealed.
 *
 * @throws ExplainedError if a value cannot be opened, or cannot be a variable
 */
export async function openVariables (variables: Variables, opener: Opener): Promise<Variables> {
  const all = [...variables].map(([key, data]) => ({ key, data }))
  opener.assertNoSealedParts(all)
  const sealed = all.filter(({ data }) => isSealed(data))
  const checkedNames = sealed.map(({ key }) => key)
  return new Map([...variables, ...variablesOf(await opener.openAll(sealed), checkedNames)])
}

/** Returns the values that were sealed. */
export function secretsOf ({ variables, opened }: OpenedValues): string[] {
  return [...opened].filter(([name, value]) => value !== variables.get(name)).map(([, value]) => value)
}

/** Returns a text that is equal for equal variables, in any order. */
export function fingerprintOf (variables: Variables): string {
  return hash('sha256', JSON.stringify([...variables].sort(([a], [b]) => a < b ? -1 : 1)))
}
