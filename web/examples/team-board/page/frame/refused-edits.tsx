/**
 * Edits that were made offline and then refused, as after the unsharing of a board. They are kept
 * until the user decides.
 *
 * @jsxImportSource react
 */
import { readableValues, type RefusedWrite } from 'dynamesh'
import { useRefused } from 'dynamesh/react'
import type { Card } from '../../model.ts'
import { useDevice } from '../state/device.ts'
import { attempt } from '../state/problem.ts'

export function RefusedEdits() {
  const refused = useRefused(useDevice().peer)
  const [first] = refused
  if (first === undefined) return null
  const reason =
    first.error.code === 'ERR_FORBIDDEN'
      ? 'The board is no longer shared with you.'
      : first.error.message
  return (
    <section className='banner' role='alert' aria-label='Refused edits'>
      <div>
        <strong>
          {refused.length === 1 ? 'One edit was' : `${refused.length} edits were`} not saved.
        </strong>{' '}
        {reason}
        <ul>
          {refused.slice(0, 50).map(write => (
            <li key={write.id}>{describe(write)}</li>
          ))}
        </ul>
      </div>
      <button onClick={() => attempt(Promise.all(refused.map(write => write.retry())))}>
        Try again
      </button>
      <button onClick={() => attempt(Promise.all(refused.map(write => write.discard())))}>
        Discard
      </button>
    </section>
  )
}

/** Quotes what the user wrote, so that they can copy it. */
function describe({ values: [bytes] }: RefusedWrite): string {
  if (bytes === undefined) return 'A deletion'
  const [readable] = readableValues([bytes])
  if (readable?.kind !== 'entry') return 'A change to a description'
  return `The card “${(readable.value as Partial<Card>).title ?? ''}”`
}
