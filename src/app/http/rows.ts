/**
 * Collects the items of a list as *rows* of JSON, until they fill one page of an HTTP answer, or
 * one server-sent event.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import type { RangeEntry } from '../../store/api/requests.ts'

/**
 * The bytes that an answer reserves for everything but its rows. The longest field is `next`, a URL
 * in which each character may be percent-encoded.
 */
const envelopeBytes = 64 * 1024
/** The bytes of all rows in a page or an event, which has up to 4 MiB. */
export const rowsBytesMax: number = 4 * 1024 * 1024 - envelopeBytes
/**
 * A larger row comes alone, in an answer of up to 12 MiB. That holds all concurrent values that
 * puts can leave in one key.
 */
export const rowBytesMax: number = 12 * 1024 * 1024 - envelopeBytes

/**
 * The JSON of one item. `shown` has its value, and `unreadable` reports what cannot be decoded. An
 * entry of which only some siblings can be read has both.
 */
export interface Row {
  readonly shown?: Uint8Array | undefined
  readonly unreadable?: Uint8Array | undefined
}

/** A list, or the list of a collection. */
export interface Listing {
  readonly list: Uint8Array
  /** Renders an item. It never throws because of what is stored. */
  rowOf(item: RangeEntry): Row
  /** True to leave `unreadable` out while it is empty. */
  readonly omitsEmpty?: boolean
}

/** The rows of one page or event. */
export class Rows {
  readonly shown: Uint8Array[] = []
  readonly #unreadable: Uint8Array[] = []
  #bytes = 0

  get bytes(): number {
    return this.#bytes
  }

  /** Adds a row, or returns false if it does not fit. The first row is added whatever its size. */
  add({ shown, unreadable }: Row): boolean {
    const bytes =
      (shown === undefined ? 0 : shown.length + 1) +
      (unreadable === undefined ? 0 : unreadable.length + 1)
    if (this.#bytes > 0 && this.#bytes + bytes > rowsBytesMax) return false
    this.#bytes += bytes
    if (shown !== undefined) this.shown.push(shown)
    if (unreadable !== undefined) this.#unreadable.push(unreadable)
    return true
  }

  unreadable({ omitsEmpty = false }: Listing): readonly Uint8Array[] | undefined {
    return omitsEmpty && this.#unreadable.length === 0 ? undefined : this.#unreadable
  }
}

/** The error for a stored value that has no place in an answer. `why` must not quote the value. */
export function notShown(why: string, cause?: unknown): StoreError {
  const advice = 'Read or replace its bytes at /lists/{list}/items/{item}.'
  return new StoreError('ERR_VALUE_MALFORMED', `The stored value ${why}. ${advice}`, { cause })
}

export function tooLargeToShow(): StoreError {
  return notShown('takes more than 12 MiB as JSON')
}
