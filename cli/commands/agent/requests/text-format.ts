/*
 * Reads the text formats of Prometheus and OpenMetrics:
 * https://prometheus.io/docs/instrumenting/exposition_formats/
 */
import { PageProblem, pathFix } from './page-problem.ts'

export interface Sample {
  /** Names of metrics and labels have underscores in place of dots. */
  name: string
  labels: Map<string, string>
  value: number
}

export interface SampleSink {
  /** Gets the name and the line of each sample. Only the wanted ones are parsed. */
  wants: (name: string, line: string) => boolean
  add: (sample: Sample) => void
  /** Gets the name in each `# TYPE` line. */
  declare: (name: string) => void
}

/** Longer lines are skipped. */
const lineLengthMax = 64 * 1024

const quoted = String.raw`"([^"\\]*(?:\\.[^"\\]*)*)"`
const plainName = /^[a-z_:][\w:.]*(?=[ \t]*\{|[ \t]+(?:[-+.\d]|nan\b|inf\b))/i
const quotedName = new RegExp(String.raw`^\{[ \t]*${quoted}[ \t]*(?:,|(?=\}))`)
const typeLine = /^#[ \t]*TYPE[ \t]+"?([^\s"]+)/
const label = new RegExp(
  String.raw`[ \t]*(?:([\w.]+)|${quoted})[ \t]*=[ \t]*${quoted}[ \t]*,?`, 'ys'
)
const labelsStart = /[ \t]*\{/y
const labelsEnd = /[ \t]*\}/y
/** A timestamp and an exemplar can follow. */
const number = /[ \t]*([-+]?(?:(?:\d+(?:\.\d*)?|\.\d+)(?:e[-+]?\d+)?|inf(?:inity)?|nan))(?!\S)/iy

/** Takes a page in chunks, and keeps at most one line of it. */
export class TextFormatReader {
  readonly #sink: SampleSink
  /** It also removes a byte order mark. */
  readonly #decoder = new TextDecoder()
  #rest = ''
  #isInLongLine = false
  #hasMetrics = false
  #hasOtherText = false

  constructor (sink: SampleSink) {
    this.#sink = sink
  }

  /** @throws PageProblem if the page has another format, or a wanted sample is damaged */
  write (chunk: Uint8Array): void {
    const lines = (this.#rest + this.#decoder.decode(chunk, { stream: true })).split('\n')
    this.#rest = lines.pop()!
    for (const line of lines) this.#read(line)
    if (this.#rest.length <= lineLengthMax) return
    this.#read(this.#rest)
    this.#rest = ''
    this.#isInLongLine = true
  }

  /** @throws PageProblem like `write` */
  end (): void {
    this.#read(this.#rest)
    if (this.#hasOtherText && !this.#hasMetrics) throw formatProblem('text without metrics')
  }

  #read (text: string): void {
    const isEndOfLongLine = this.#isInLongLine
    this.#isInLongLine = false
    const line = text.trim()
    if (isEndOfLongLine || line === '') return
    if (line.startsWith('#')) return this.#readComment(line)
    const plain = plainName.exec(line)
    const start = plain ?? quotedName.exec(line)
    if (start === null) return this.#readOtherText(line)
    this.#hasMetrics = true
    const name = withoutDots(start[1] ?? start[0])
    if (text.length > lineLengthMax || !this.#sink.wants(name, line)) return
    this.#sink.add(parseSample(name, line, start[0].length, plain === null))
  }

  #readComment (line: string): void {
    const name = typeLine.exec(line)?.[1]
    if (name === undefined) return
    this.#hasMetrics = true
    this.#sink.declare(withoutDots(name))
  }

  #readOtherText (line: string): void {
    this.#hasOtherText = true
    if (this.#hasMetrics) return
    if (line.startsWith('<')) throw formatProblem('HTML')
    if (line.startsWith('{') || line.startsWith('[')) throw formatProblem('JSON')
  }
}

function parseSample (name: string, line: string, nameEnd: number, isInBraces: boolean): Sample {
  let position = nameEnd
  function take (pattern: RegExp): RegExpExecArray | null {
    pattern.lastIndex = position
    const match = pattern.exec(line)
    if (match !== null) position = pattern.lastIndex
    return match
  }

  const labels = new Map<string, string>()
  if (isInBraces || take(labelsStart) !== null) {
    for (let match = take(label); match !== null; match = take(label)) {
      labels.set(withoutDots(match[1] ?? match[2]!), unescaped(match[3]!))
    }
    if (take(labelsEnd) === null) throw damage(name)
  }
  const value = take(number)?.[1]
  if (value === undefined) throw damage(name)
  return { name, labels, value: numberOf(value) }
}

/** Also reads `+Inf`. */
export function numberOf (text: string): number {
  return /^\+?inf/i.test(text) ? Infinity : Number(text)
}

function withoutDots (name: string): string {
  return name.includes('.') ? name.replaceAll('.', '_') : name
}

function unescaped (text: string): string {
  if (!text.includes('\\')) return text
  return text.replace(/\\([\\"n])/g, (_, character: string) => character === 'n' ? '\n' : character)
}

function formatProblem (format: string): PageProblem {
  return new PageProblem(`responds with ${format}`, pathFix)
}

function damage (name: string): PageProblem {
  const fix = 'Check the page with: promtool check metrics'
  return new PageProblem(`has an incomplete or invalid line of ${name}`, fix)
}
