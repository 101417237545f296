import {
  resultCountsText, resultText, subjectOf, type ShownResults,
} from '../../../presentation/program-results.ts'
import { Table } from '../../parts/table.tsx'

/** The result of each program. The section with the instances shows the pending ones. */
export function Results ({ results }: { results: ShownResults }) {
  const decided = results.programs.filter(({ result }) => result !== 'pending')
  if (decided.length === 0) return null
  return (
    <section aria-label='Results'>
      <h2>Programs: {resultCountsText(results)}</h2>
      <Table
        label='Results of the programs' headings={['Program', 'Result']}
        rows={decided.map((each) => [subjectOf(each), resultText(each)])}
      />
    </section>
  )
}
