import { ratioOf, type Figure, type Section } from '../measure/figure.ts'
import { median } from '../measure/quantile.ts'
import { shown, times } from './numbers.ts'

export interface Report {
  title: string
  /** Paragraphs above the tables. */
  introduction: string[]
  machine: string[]
  sections: Section[]
}

/** Renders a report with a table of medians and ratios for each section. */
export function renderMarkdown ({ title, introduction, machine, sections }: Report): string {
  const parts = [`# ${title}`, ...introduction, machine.map((line) => `- ${line}`).join('\n')]
  for (const section of sections) parts.push(`## ${section.title}`, section.about, table(section))
  return parts.join('\n\n') + '\n'
}

function table ({ figures, subject = 'Changewell' }: Section): string {
  const names = [...new Set(figures.flatMap(({ baselines }) => baselines.map(({ name }) => name)))]
  const rows = figures.map((figure) => {
    const of = (name: string) => figure.baselines.find((baseline) => baseline.name === name)?.values
    return [
      `${figure.title}, ${figure.unit}`,
      shown(median(figure.subject)),
      ...names.map((name) => of(name) === undefined ? '' : shown(median(of(name)!))),
      ...names.map((name) => of(name) === undefined ? '' : ratioText(figure, of(name)!)),
    ]
  })
  const head = ['', subject, ...names, ...names.map((name) => `vs. ${name}`)]
  return renderTable([head, ...rows])
}

/** Renders a table whose first row is the heading. */
export function renderTable ([head = [], ...rows]: string[][]): string {
  return [head, head.map((_, column) => column === 0 ? ':--' : '--:'), ...rows]
    .map((cells) => `| ${cells.join(' | ')} |`).join('\n')
}

function ratioText (figure: Figure, values: number[]): string {
  const { median: middle, min, max } = ratioOf(figure, values)
  return `**${times(middle)}**${values.length > 1 ? ` (${shown(min)} to ${shown(max)})` : ''}`
}
