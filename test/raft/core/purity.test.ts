import { readdirSync, readFileSync } from 'node:fs'
import t from 'tap'

const raft = new URL('../../../plugins/raft/', import.meta.url)
const core = new URL('core/', raft)

function source (file: URL): string {
  // Remove the comments, because they may mention forbidden names.
  return readFileSync(file, 'utf8').replace(/\/\*[^]*?\*\//g, '').replace(/^\s*\/\/.*$|\s\/\/ .*$/gm, '')
}

function imports (text: string): string[] {
  const statements = text.matchAll(/^(?:import|export)\b[^'=]*?\bfrom '([^']+)'|^import '([^']+)'/gm)
  return [...statements].map(([, from, alone]) => from ?? alone!)
}

const impure: { [what: string]: RegExp } = {
  'a clock': /\bDate\b|\bperformance\b|\bhrtime\b|\buptime\b/,
  'a timer': /\bset(Timeout|Interval|Immediate)\b|\bnextTick\b|\bqueueMicrotask\b/,
  'random numbers': /\bMath\.random\b|\bcrypto\b|\brandomUUID\b/,
  'a promise': /\bPromise\b|\basync\b|\bawait\b|\.then\s*\(/,
  'a logger or the process': /\bconsole\b|\blog(ger)?\.(debug|info|warn|error)\b|\bprocess\b|\bglobalThis\b/,
  'I/O': /\bfetch\s*\(|\brequire\s*\(|\bimport\s*\(/,
}

t.test('the core imports only its own files and uses no I/O, clock or randomness', async (t) => {
  const files = readdirSync(core)
  t.ok(files.length > 10)
  for (const name of files) {
    t.match(name, /^[a-z-]+\.ts$/, 'the core has no subdirectories')
    const text = source(new URL(name, core))
    for (const specifier of imports(text)) t.match(specifier, /^\.\/[a-z-]+\.ts$/, `${name} imports ${specifier}`)
    for (const [what, sign] of Object.entries(impure)) t.notMatch(text, new RegExp(sign), `${name} does not use ${what}`)
  }
})

t.test('the core has no import cycles, not even between types', async (t) => {
  const imported = new Map(readdirSync(core).map((name) => (
    [name, imports(source(new URL(name, core))).map((specifier) => specifier.slice(2))])))
  const cyclesFrom = (name: string, path: readonly string[]): string[] => {
    if (path.includes(name)) return [[...path, name].join(' > ')]
    return imported.get(name)!.flatMap((next) => cyclesFrom(next, [...path, name]))
  }
  t.strictSame([...imported.keys()].flatMap((name) => cyclesFrom(name, [])), [])
})

t.test('the driver imports only the core', async (t) => {
  const text = source(new URL('runtime/driver.ts', raft))
  t.strictSame([...new Set(imports(text))], ['../core/index.ts'])
  for (const [what, sign] of Object.entries(impure)) t.notMatch(text, new RegExp(sign), `the driver does not use ${what}`)
})
