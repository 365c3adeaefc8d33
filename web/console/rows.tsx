/** Entries as a table. A row opens its entry. */
import type { ComponentChildren } from 'preact'
import { PlainText } from '../view/plain-text.tsx'
import type { Cell, Row } from './command.ts'
import { useDesk } from './desk.ts'

interface RowsProps {
  readonly head: ComponentChildren
  readonly columns: readonly string[]
  readonly rows: readonly Row[]
  readonly nameOf?: (row: Row) => string
}

export function Rows({ head, columns, rows, nameOf = ({ id }) => id }: RowsProps) {
  const { open } = useDesk()
  const isNumber = (at: number): boolean => rows[0]?.cells[at]?.kind === 'number'
  return (
    <div class='grid-frame'>
      <table class='grid'>
        <thead>
          <tr>
            <th scope='col'>{head}</th>
            {columns.map((name, at) => (
              <th key={at} scope='col' class={isNumber(at) ? 'cell-number' : undefined}>
                <PlainText text={name} lengthMax={40} />
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map(row => (
            // The click of the row's button arrives here too, also from the keyboard.
            <tr key={row.key} onClick={event => isSelecting(event) || open({ key: row.key })}>
              <th scope='row'>
                <button type='button' class='cell-id'>
                  <PlainText text={nameOf(row)} />
                </button>
                {row.remark !== undefined && (
                  <span class='tag tag-warn' title={row.remark}>
                    !
                  </span>
                )}
              </th>
              {row.cells.map((cell, at) => (
                <td key={at} class={`cell-${cell.kind}`}>
                  <CellText cell={cell} />
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  )
}

/** A drag over a cell is meant to copy its text. */
function isSelecting({ target }: Event): boolean {
  const [selection, clicked] = [getSelection(), target as Element]
  const isInSelection = selection?.type === 'Range' && selection.containsNode(clicked, true)
  return isInSelection && clicked.closest('button') === null
}

function CellText({ cell: { kind, text } }: { readonly cell: Cell }) {
  if (kind === 'flag') return <span class={text === 'true' ? 'tag tag-good' : 'tag'}>{text}</span>
  return kind === 'none' ? (
    <span aria-label='none'>–</span>
  ) : (
    <PlainText text={text} lengthMax={201} />
  )
}
