import type { StageRequest } from '../../model/rollout-record.ts'
import { describeForecast } from '../../presentation/forecast.ts'
import type { Forecast as Facts } from '../../presentation/responses.ts'
import { Warnings } from './notice.tsx'
import { durationText } from './text/format.ts'

/** Says how many instances of which programs each stage would take. */
export function Forecast ({ forecast, stages }: { forecast: Facts, stages: StageRequest[] }) {
  const { summary, table: [headings, ...rows], warnings, notes } = describeForecast(forecast, stages, durationText)
  return (
    <div class='forecast' role='group' aria-label='Plan of the rollout'>
      <p role='status'>{summary}</p>
      {headings !== undefined && (
        <div class='panel scroll' tabIndex={0} role='region' aria-label='Instances in each stage'>
          <table>
            <thead><tr>{headings.map((heading, at) => <th key={at}>{heading}</th>)}</tr></thead>
            <tbody>
              {rows.map((cells, row) => <tr key={row}>{cells.map((cell, at) => <td key={at}>{cell}</td>)}</tr>)}
            </tbody>
          </table>
        </div>
      )}
      <Warnings warnings={warnings} />
      {notes.map((note) => <p key={note} class='muted'>{note}</p>)}
    </div>
  )
}
