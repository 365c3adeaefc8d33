/**
 * The HTTP handler leaves a stored value out of its answer if it cannot render it. This file tells
 * the app's `onError` about each such value, so that somebody can fix it.
 */
import { toMapKey } from '../../dynamo/core/bytes/bytes.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import { RecentMap } from '../../dynamo/core/containers/recent-map.ts'
import { partsOf } from '../../dynamo/core/ring/two-part-key.ts'
import type { RangeEntry } from '../../store/api/requests.ts'
import { textOf } from '../../store/support/text.ts'
import { encoded } from './target.ts'

/** The number of keys whose report is remembered. A forgotten key is reported again. */
const keysMax = 4096

/**
 * The error for a value that was left out. By this class the log knows to print it without a stack:
 * no request has failed, and the stack would say nothing about the value.
 */
export class HiddenValueError extends StoreError {}

export class HiddenValues {
  readonly #onError: (error: StoreError) => void
  /**
   * For each reported key, the time of its latest value. Each version is reported once, because a
   * page that polls a list must not fill the log.
   */
  readonly #reported = new RecentMap<string, number>(keysMax)

  constructor(onError: (error: StoreError) => void) {
    this.#onError = onError
  }

  /** The report has only the code of `error`. Its message or cause may quote a private value. */
  report({ key, siblings }: Pick<RangeEntry, 'key' | 'siblings'>, { code }: StoreError): void {
    const latestTime = siblings.reduce((time, { hybridTime }) => Math.max(time, hybridTime), 0)
    if (this.#reported.get(toMapKey(key)) === latestTime) return
    this.#reported.set(toMapKey(key), latestTime)
    const shownKey = JSON.stringify(
      (partsOf(key) ?? [key]).map(part => textOf(part) ?? encoded(part))
    )
    const message =
      `A value of the key ${shownKey} cannot be shown over HTTP, and is left out. ` +
      'Replace it or delete it.'
    this.#onError(new HiddenValueError(code, message, { details: { key } }))
  }
}
