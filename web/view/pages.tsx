/** Paging through something that only knows where its next page begins. */
import { useState } from 'preact/hooks'

export interface Paging<Cursor> {
  /** Where the page that is shown begins; `undefined` for the first. */
  readonly cursor: Cursor | undefined
  /** The cursors of the pages that led here. */
  readonly trail: readonly Cursor[]
  readonly setTrail: (trail: readonly Cursor[]) => void
}

export function usePaging<Cursor>(): Paging<Cursor> {
  const [trail, setTrail] = useState<readonly Cursor[]>([])
  return { cursor: trail.at(-1), trail, setTrail }
}

export function PageButtons<Cursor>({
  paging: { trail, setTrail },
  next
}: {
  readonly paging: Paging<Cursor>
  readonly next: Cursor | undefined
}) {
  if (trail.length === 0 && next === undefined) return null
  return (
    <p class='button-row page-buttons'>
      <button
        type='button'
        class='button button-small'
        disabled={trail.length === 0}
        onClick={() => setTrail(trail.slice(0, -1))}
      >
        Back
      </button>
      <button
        type='button'
        class='button button-small'
        disabled={next === undefined}
        onClick={() => next !== undefined && setTrail([...trail, next])}
      >
        Next page
      </button>
    </p>
  )
}
