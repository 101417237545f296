import type { ComponentChildren } from 'preact'

interface Props {
  label: string
  headings: string[]
  rows: ComponentChildren[][]
}

/** A table whose cells wrap. On a narrow screen, each row is a list of labelled cells. */
export function Table ({ label, headings, rows }: Props) {
  return (
    <div class='panel scroll' tabIndex={0} role='region' aria-label={label}>
      <table class='fitted'>
        <thead><tr>{headings.map((heading) => <th key={heading}>{heading}</th>)}</tr></thead>
        <tbody>
          {rows.map((cells, row) => (
            <tr key={row}>{cells.map((cell, at) => <td key={at} data-label={headings[at]}>{cell}</td>)}</tr>
          ))}
        </tbody>
      </table>
    </div>
  )
}
