import { numberText } from '../../lib/amounts.ts'

interface Props {
  label: string
  /** The newest value is last. */
  values: readonly number[]
  unit: string
}

/** Number of values that fill the chart */
export const chartValuesMax = 60

/** With fewer values, the chart is not full. */
const chartValuesMin = 10

const width = 240
const height = 40

/** A number with a line chart of its recent values. */
export function Chart ({ label, values, unit }: Props) {
  const top = Math.max(...values, 1)
  const shown = values.slice(-chartValuesMax)
  const slots = Math.max(shown.length, chartValuesMin)
  const points = shown.map((value, at) => (
    `${width - (shown.length - 1 - at) * width / (slots - 1)},${height - 1 - value / top * (height - 4)}`))
  const start = points[0]?.split(',')[0] ?? width
  return (
    <div class='tile'>
      <div class='tile-label'>{label}</div>
      <div class='tile-value'>{numberText(Math.round(values.at(-1) ?? 0))} <small>{unit}</small></div>
      <svg class='chart' viewBox={`0 0 ${width} ${height}`} preserveAspectRatio='none' aria-hidden='true'>
        <polygon points={`${start},${height} ${points.join(' ')} ${width},${height}`} />
        <polyline points={points.join(' ')} />
      </svg>
    </div>
  )
}
