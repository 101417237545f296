export interface Sample {
  labels: Record<string, string>
  value: number
}

/** Returns the samples of one metric in the Prometheus text format. */
export function samplesOf (text: string, name: string): Sample[] {
  const lines = text.matchAll(new RegExp(`^${name}(?:\\{(.*)\\})? (\\S+)$`, 'gm'))
  return [...lines].map(([, labels = '', value]) => {
    const pairs = [...labels.matchAll(/(\w+)="((?:[^"\\]|\\.)*)"/g)].map(([, label, content]) => [label, content])
    return { labels: Object.fromEntries(pairs), value: Number(value) }
  })
}

export function sumOf (text: string, name: string): number {
  return samplesOf(text, name).reduce((sum, { value }) => sum + value, 0)
}
