/**
 * Tables of plain text: columns aligned by the width that characters take on a terminal, numbers to
 * the right.
 */
import stringWidth from 'fast-string-width'
import { printable } from '../../../store/support/escape.ts'

export interface Column {
  readonly title: string
  readonly align?: 'left' | 'right'
}

/** Lines of a table with a header; cells are made printable here. */
export function table(columns: readonly Column[], rows: readonly (readonly string[])[]): string {
  const cells = [columns.map(column => column.title), ...rows.map(row => row.map(printable))]
  const widths = columns.map((_, index) =>
    Math.max(...cells.map(row => stringWidth(row[index] ?? '')))
  )
  return cells.map(row => line(columns, widths, row)).join('\n')
}

/**
 * Lines of `name value` pairs, with the values aligned. If a name has several values, each further
 * one gets a line of its own, below the first.
 */
export function pairs(
  entries: readonly (readonly [name: string, ...values: readonly string[]])[],
  indent = ''
): string {
  const width = Math.max(...entries.map(([name]) => name.length)) + 2
  const lines = entries.flatMap(([name, ...values]) =>
    values.map(
      (value, index) => indent + (index === 0 ? name : '').padEnd(width) + printable(value)
    )
  )
  return lines.join('\n')
}

/** A bar of `share` (0..1) of `width` characters. */
export function bar(share: number, width: number): string {
  const filled = Math.max(0, Math.min(width, Math.round(share * width)))
  return '#'.repeat(filled) + '.'.repeat(width - filled)
}

function line(
  columns: readonly Column[],
  widths: readonly number[],
  row: readonly string[]
): string {
  const padded = columns.map((column, index) => {
    const cell = row[index] ?? ''
    const padding = ' '.repeat(Math.max(0, (widths[index] ?? 0) - stringWidth(cell)))
    return column.align === 'right' ? padding + cell : cell + padding
  })
  return padded.join('  ').trimEnd()
}
