/** Tables of the experiments, as Markdown. */

export function printTable(header: readonly string[], rows: readonly (readonly string[])[]): void {
  const widths = header.map((_, column) =>
    Math.max(...[header, ...rows].map(row => row[column]?.length ?? 0))
  )
  const line = (row: readonly string[]): string =>
    `| ${row.map((cell, column) => cell.padEnd(widths[column] ?? 0)).join(' | ')} |`
  console.log(
    [line(header), line(widths.map(width => '-'.repeat(width))), ...rows.map(line)].join('\n')
  )
}

/** `0.5` as `50.0 %`. */
export function asPercent(ratio: number): string {
  return `${(ratio * 100).toFixed(1)} %`
}

/** The value that this share of all values lies below. `NaN` if there is none. */
export function quantile(values: readonly number[], share: number): number {
  const at = Math.min(Math.floor(values.length * share), values.length - 1)
  return values.toSorted((a, b) => a - b)[at] ?? NaN
}

export const median = (values: readonly number[]): number => quantile(values, 0.5)

/** A row for each figure that was measured, and a column with the medians of each contender. */
export function printMedians<Figure extends string>(
  corner: string,
  titles: Readonly<Record<Figure, string>>,
  columns: readonly (readonly [name: string, rounds: readonly Partial<Record<Figure, number>>[]])[]
): void {
  const shown = (value: number): string =>
    value.toLocaleString(
      'en',
      value < 10 ? { maximumSignificantDigits: 2 } : { maximumFractionDigits: 0 }
    )
  const rows = (Object.keys(titles) as Figure[]).flatMap(figure => {
    const cells = columns.map(([, rounds]) => median(rounds.map(round => round[figure] ?? NaN)))
    if (cells.every(Number.isNaN)) return []
    return [[titles[figure], ...cells.map(cell => (Number.isNaN(cell) ? '' : shown(cell)))]]
  })
  printTable([corner, ...columns.map(([name]) => name)], rows)
}
