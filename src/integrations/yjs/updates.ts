/**
 * Checks and merges Yjs updates. All are in Yjs's first format, which is that of a document's
 * `update` event.
 */
import {
  applyUpdate,
  compareIDs,
  ContentString,
  decodeUpdate,
  diffUpdate,
  Doc,
  encodeStateAsUpdate,
  encodeStateVector,
  Item,
  mergeUpdates,
  parseUpdateMeta,
  Skip,
  UpdateEncoderV1
} from 'yjs'
import { Writer } from '../../dynamo/core/bytes/codec.ts'

/** The edits of one client of Yjs, from one clock up to another. */
export interface Span {
  readonly client: number
  readonly from: number
  readonly to: number
}

/** The update that changes nothing. */
export const emptyUpdate: Uint8Array = Uint8Array.of(0, 0)

/**
 * Yjs sorts all updates of a merge again for each of their edits, so many are merged in rounds of
 * this many.
 */
const mergeWidth = 16

/**
 * The edits that an update has.
 *
 * @throws if `value` is anything but one whole update
 */
export function spansOf(value: Uint8Array): readonly Span[] {
  const spans: { client: number; from: number; to: number }[] = []
  for (const struct of decodeUpdate(value).structs) {
    if (struct instanceof Skip) continue
    const { client, clock } = struct.id
    const last = spans.at(-1)
    if (last?.client === client && last.to === clock) last.to += struct.length
    else spans.push({ client, from: clock, to: clock + struct.length })
  }
  // Yjs ignores whatever follows an update. It therefore mistakes many foreign values for an empty
  // update, among them those of its own second format. So the value is decoded again without its
  // last byte. If it is exactly one update, that fails, which is the good case. If it still
  // decodes, it had trailing bytes.
  try {
    decodeUpdate(value.subarray(0, -1))
  } catch {
    return spans
  }
  throw new RangeError(
    'The value goes on after the end of an update. ' +
      "If it is in Yjs's second format, use convertUpdateFormatV2ToV1."
  )
}

export function isUpdate(value: Uint8Array): boolean {
  try {
    spansOf(value)
    return true
  } catch {
    return false
  }
}

/**
 * Returns one update with the edits of all these. Unlike `stateAfter`, it keeps the content of
 * deleted text.
 */
export function merged(updates: readonly Uint8Array[]): Uint8Array {
  if (updates.length <= mergeWidth) return mergeUpdates([...updates])
  const groups = Array.from(
    { length: Math.ceil(updates.length / mergeWidth) },
    (_, index) => index * mergeWidth
  )
  return merged(groups.map(start => mergeUpdates(updates.slice(start, start + mergeWidth))))
}

/**
 * Returns the same update, but with letters that were typed in a row joined into one insertion. A
 * merge keeps them apart, at about 17 bytes each. A `Doc` would join them too. But an update that a
 * `Doc` encodes lists every deletion in the document's history, so the joining is done by hand.
 */
export function joined(update: Uint8Array): Uint8Array {
  const runs: ReturnType<typeof decodeUpdate>['structs'] = []
  for (const struct of decodeUpdate(update).structs) {
    const last = runs.at(-1)
    if (last instanceof Item && struct instanceof Item && isContinuation(last, struct)) {
      last.content.mergeWith(struct.content)
      last.length += struct.length
    } else if (!(struct instanceof Skip)) runs.push(struct)
  }
  // The update is put together again from two kinds of pieces: one update with only the deletes,
  // and one for each run of letters.
  const deletes = diffUpdate(update, encodeStateVector(parseUpdateMeta(update).to))
  const insertions = runs.map(run => {
    const out = new Writer()
    const encoder = new UpdateEncoderV1()
    run.write(encoder, 0)
    // One client with one struct, and then no deletes.
    for (const number of [1, 1, run.id.client, run.id.clock]) out.varint(number)
    out.raw(encoder.toUint8Array())
    out.varint(0)
    return out.finish()
  })
  return merged([...insertions, deletes])
}

function isContinuation(left: Item, right: Item): boolean {
  return (
    left.content instanceof ContentString &&
    right.content instanceof ContentString &&
    right.id.client === left.id.client &&
    right.id.clock === left.id.clock + left.length &&
    compareIDs(right.origin, left.lastId) &&
    compareIDs(right.rightOrigin, left.rightOrigin)
  )
}

/**
 * Applies the updates to a fresh document, and returns its state as one update. The fresh document
 * takes its settings for garbage collection from `like`, the app's document. So it drops the
 * content of deleted text only if the app's document does (Yjs's option `gc`). An update whose
 * predecessors are missing is kept.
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
