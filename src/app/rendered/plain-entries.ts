/**
 * Reduces the entries of a server-rendered list, here called *rows*, to plain JSON. They travel to
 * the browser as JSON. If that changed a value, the browser's first render would differ from the
 * server's HTML, and hydration would fail.
 */
import { RecentMap } from '../../dynamo/core/containers/recent-map.ts'
import type { StoreError } from '../../dynamo/core/errors.ts'
import type { Remarks } from '../../store/api/remarks.ts'
import type { Entry } from '../../store/api/collections.ts'
import { jsonCopy } from '../../store/peer/collections/json-codec.ts'
import { printableJson } from '../../store/support/escape.ts'

/** A page is rendered again and again, and one warning is enough. */
const warned = /* @__PURE__ */ new RecentMap<string, true>(1024)

/**
 * Returns the rows that JSON can carry, and leaves the others out with a warning. A row can fail
 * for two kinds of reason:
 *
 * - Its stored JSON is nested too deeply, or has a number like `1e999`. Any user can store that, so
 *   it must never break the page.
 * - The app has a mistake, such as a codec that gives a `Date`. If no row at all is left, this
 *   function throws the error of that mistake, so that the developer notices.
 */
export function plainEntries<Value>(
  list: string,
  rows: readonly Entry<Value>[]
): readonly Entry<Value>[] {
  const failures = new Map<string, StoreError>()
  const plain = rows.flatMap(({ id, value, ...remarks }) => {
    try {
      return [{ id, value: jsonCopy(value), ...plainRemarks(remarks) }]
    } catch (error) {
      failures.set(printableJson([list, id]), error as StoreError)
      return []
    }
  })
  for (const [key, error] of failures) {
    if (plain.length === 0 && !mayBeOfJson(error)) throw error
    if (warned.get(key) === undefined)
      // oxlint-disable-next-line no-console -- Nobody else would learn that a row is missing.
      console.warn(`dynamesh/rendered: The entry ${key} is left out. [${error.code}]`)
    warned.set(key, true)
  }
  return plain
}

/**
 * Copies a row's *remarks*, such as the losing values of its conflicts. If they are no plain JSON,
 * the row is rendered without them, and the page's own read brings them later.
 */
function plainRemarks<Value>(remarks: Remarks<Value>): Remarks<Value> {
  try {
    return jsonCopy(remarks)
  } catch {
    return {}
  }
}

/** True for an error that stored JSON can cause, even if the app has no mistake. */
const mayBeOfJson = ({ code, message }: StoreError): boolean =>
  code === 'ERR_VALUE_TOO_DEEP' || message.endsWith('Infinity, which JSON cannot hold.')
