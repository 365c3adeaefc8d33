/**
 * Checks and merges Yjs updates. All are in Yjs's first format, which is that of a document's
 * `update` event.
 */
import { applyUpdate, decodeUpdate, Doc, encodeStateAsUpdate, mergeUpdates } from 'yjs'

/** The update that changes nothing. */
export const emptyUpdate: Uint8Array = Uint8Array.of(0, 0)

/**
 * Yjs sorts all updates of a merge again for each of their edits, so many are merged in rounds of
 * this many.
 */
const mergeWidth = 16

/**
 * Yjs ignores whatever follows an update. So it takes many foreign values for an empty one, among
 * them those of its own second format. A value is an update only if its last byte is needed.
 *
 * @throws if `value` is anything but one whole update
 */
export function mustBeUpdate(value: Uint8Array): void {
  decodeUpdate(value)
  try {
    decodeUpdate(value.subarray(0, -1))
  } catch {
    return
  }
  throw new RangeError(
    'The value goes on after the end of an update. ' +
      "If it is in Yjs's second format, use convertUpdateFormatV2ToV1."
  )
}

/** One update that has all of these. It keeps what they have deleted. */
export function merged(updates: readonly Uint8Array[]): Uint8Array {
  if (updates.length <= mergeWidth) return mergeUpdates([...updates])
  const groups = Array.from(
    { length: Math.ceil(updates.length / mergeWidth) },
    (_, index) => index * mergeWidth
  )
  return merged(groups.map(start => mergeUpdates(updates.slice(start, start + mergeWidth))))
}

/**
 * The state of a fresh document that has got these updates. It forgets deleted content if `like`
 * does, and keeps updates with gaps.
 */
export function stateAfter(updates: readonly Uint8Array[], like: Doc): Uint8Array {
  const fresh = new Doc({ gc: like.gc, gcFilter: like.gcFilter })
  fresh.transact(() => {
    for (const update of updates) applyUpdate(fresh, update)
  })
  const state = encodeStateAsUpdate(fresh)
  fresh.destroy()
  return state
}
