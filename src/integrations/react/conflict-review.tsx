/**
 * The unstyled screen of `useConflictReview`, on which a user chooses among conflicting values. Any
 * member can write those values, so they are drawn as text, and never as markup.
 */
/** @jsxImportSource react */
import { useId, useRef, type ReactNode } from 'react'
import type { Asking } from '../../app/model/types.ts'
import { conflictWords, type ConflictWords } from './conflict-words.ts'
import {
  useConflictReview,
  type ConflictReviewOptions,
  type FieldInConflict,
  type OfferedValue,
  type ReviewedCollection
} from './use-conflict-review.ts'

/** The props of `ConflictReview`. */
export interface ConflictReviewProps<Value> extends ConflictReviewOptions {
  /** If it is a model's collection, the user gets buttons only for the fields that she may edit. */
  readonly collection: (ReviewedCollection<Value> & Partial<Asking<Value>>) | undefined
  /** Says which entry and field a question is about. @default the id and the field's name */
  readonly label?: ((field: FieldInConflict<Value>) => ReactNode) | undefined
  /** Draws a value. If it returns `undefined`, the value is drawn as text. @default as text */
  readonly renderValue?: ((value: unknown, field: FieldInConflict<Value>) => ReactNode) | undefined
  /** The name of the person with this peer id. @default "This device" or "Another device" */
  readonly nameOf?: ((writer: string) => string | undefined) | undefined
  /** Shows the values without buttons. @default false */
  readonly isReadOnly?: boolean | undefined
  /** The texts that replace the English ones. @default none */
  readonly words?: Partial<ConflictWords> | undefined
}

/**
 * Counts the entries that have conflicts, and offers each value with its writer and its time, until
 * somebody chooses. It is a `<section class="conflicts">`, or nothing while there is no conflict.
 *
 * @example const review = <ConflictReview collection={items} label={({ entry }) => entry.value.title} />
 */
export function ConflictReview<Value>(props: ConflictReviewProps<Value>): ReactNode {
  const { collection, label = idAndName, renderValue, nameOf, isReadOnly = false } = props
  const { fields, count, failure, error } = useConflictReview(collection, props)
  const words = { ...conflictWords, ...props.words }
  const section = useRef<HTMLElement>(null)
  const headingId = useId()
  if (collection === undefined || count === 0) return null

  // Only a collection of an app's model has `can`, which checks the user's rights. With any other
  // collection, she may choose in every field.
  const mayChoose = ({ entry, path }: FieldInConflict<Value>): boolean =>
    !isReadOnly && (collection.can?.('edit', entry, path[0] as keyof Value & string) ?? true)
  const authorOf = (writer: string): string =>
    nameOf?.(writer) ?? (writer === collection.peer.peerId ? words.thisDevice : words.otherDevice)
  const originOf = ({ writer, wallTimeMs = 0 }: OfferedValue): ReactNode => (
    <>
      {writer !== undefined && <bdi>{authorOf(writer)}</bdi>}
      {writer !== undefined && isDate(wallTimeMs) && ' · '}
      {isDate(wallTimeMs) && (
        <time dateTime={new Date(wallTimeMs).toISOString()}>{words.time(wallTimeMs)}</time>
      )}
    </>
  )
  const choose = (offered: OfferedValue): void => {
    // The choice removes its question, with the button that has the focus. So the focus moves to
    // the section first, and a keyboard user keeps her place.
    section.current?.focus({ preventScroll: true })
    void offered.choose()
  }
  return (
    <section className='conflicts' aria-labelledby={headingId} tabIndex={-1} ref={section}>
      <h3 id={headingId} aria-live='polite'>
        {words.toReview(count)}
      </h3>
      {fields.some(mayChoose) && <p>{words.about}</p>}
      {error && <p role='alert'>{words.readFailed(error)}</p>}
      {failure && <p role='alert'>{words.choiceFailed(failure)}</p>}
      {fields.map(field => (
        <fieldset key={field.key}>
          <legend>{label(field)}</legend>
          <ul>
            {field.values.map((offered, at) => (
              <Offer
                // The key includes the value, so React makes a new button when the value changes. A
                // click that has begun on the old value then cannot choose the new one.
                key={JSON.stringify([at, offered.value])}
                origin={originOf(offered)}
                action={offered.isShown ? words.keep : words.use}
                onChoose={mayChoose(field) ? () => choose(offered) : undefined}
              >
                {renderValue?.(offered.value, field) ?? words.value(offered.value)}
              </Offer>
            ))}
          </ul>
        </fieldset>
      ))}
    </section>
  )
}

interface OfferProps {
  readonly children: ReactNode
  readonly origin: ReactNode
  readonly action: string
  readonly onChoose: (() => void) | undefined
}

function Offer({ children, origin, action, onChoose }: OfferProps): ReactNode {
  const id = useId()
  return (
    <li>
      <bdi id={`${id}value`}>{children}</bdi> <small>{origin}</small>{' '}
      {onChoose && (
        <button
          type='button'
          id={id}
          aria-labelledby={`${id} ${id}value`}
          // `detail` counts the clicks in a row. The second click of a double click is ignored,
          // because it would hit the next question, which has moved up.
          onClick={({ detail }) => detail < 2 && onChoose()}
        >
          {action}
        </button>
      )}
    </li>
  )
}

function idAndName<Value>({ entry, field }: FieldInConflict<Value>): string {
  return field === '' ? entry.id : `${entry.id}: ${field}`
}

/**
 * True if a value's time can be shown. A value that a data upgrade has made has the time 0. And a
 * writer can state a time that is beyond the range of `Date`.
 */
const isDate = (ms: number): boolean => new Date(ms).getTime() > 0
