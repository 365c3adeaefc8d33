/**
 * Stores a *change event* for each write that has a tag (`../../support/event-tag.ts`). This is the
 * transactional outbox pattern, by which a group's history has exactly the changes that happened.
 *
 * An event is a local row with the key's record before and after the write. A full replica
 * coordinates its own writes, and puts that row into the commit that gives the write its dot. So a
 * crash leaves both or neither, and a retry, which gets no new dot, leaves no second event. The row
 * stays until a page has made a signed record of it (`../../peer/service/settle-events.ts`).
 */
import { encodeUtf8, Writer } from '../../../dynamo/core/bytes/codec.ts'
import { pooledBytes, pooledCopy } from '../../../dynamo/core/bytes/pooled-bytes.ts'
import { frameBytesMax } from '../../../dynamo/core/limits.ts'
import { listPrefix, partsOf } from '../../../dynamo/core/ring/two-part-key.ts'
import { hybridTime } from '../../../dynamo/core/versions/hybrid-clock.ts'
import { readRecord } from '../../../dynamo/core/versions/record-codec.ts'
import { writeRecord } from '../../../dynamo/core/versions/record-writing.ts'
import type { AcceptedWrite, LocalRowWrite, PutCapture } from '../../../dynamo/core/write-check.ts'
import { metaKey } from '../../../dynamo/protocol/machine/storage-layout.ts'
import {
  bool,
  bytes,
  codecOf,
  needed,
  nested,
  rowCodec,
  text,
  type ValuesOf
} from '../../../dynamo/protocol/wire/fields.ts'
import type { Provenance } from './entry.ts'

const numberDigits = 14

const fields = {
  item: needed(bytes(1, frameBytesMax)),
  tag: text(2, frameBytesMax),
  before: needed(nested(3, 'Record', writeRecord, readRecord)),
  after: needed(nested(4, 'Record', writeRecord, readRecord)),
  isDelete: bool(5)
}
const what = 'a change event'
export const eventRow: ReturnType<typeof rowCodec<typeof fields>> = rowCodec(what, fields)
const eventCodec = codecOf(what, fields)
const scratchBytes = 4096
const scratch = new Writer(scratchBytes)

/** A writer for each event would grow several times, which costs more than the encoding. */
function encodeEvent(event: ValuesOf<typeof fields>): Uint8Array {
  scratch.reset()
  eventCodec.write(scratch, event)
  return scratch.capacity > scratchBytes ? scratch.take(scratchBytes) : pooledCopy(scratch.view())
}

const rowsPrefix = metaKey('change-event/1/')

/** Ids sort in the order of the writes. The empty id gives the prefix of all rows of the list. */
export function eventKey(list: Uint8Array, id: string): Uint8Array {
  const [head, tail] = [listPrefix(list), encodeUtf8(id)]
  const key = pooledBytes(rowsPrefix.length + head.length + tail.length)
  key.set(rowsPrefix)
  key.set(head, rowsPrefix.length)
  key.set(tail, rowsPrefix.length + head.length)
  return key
}

export class ChangeEvents {
  #lastNumber = 0

  /** What a put must add to its commit, or `undefined` if it has no tag. */
  captureOf({ eventTag }: Provenance): PutCapture | undefined {
    return eventTag === undefined ? undefined : { rowsOf: write => this.#rowsOf(write, eventTag) }
  }

  #rowsOf({ key, before, after, written, wallMs }: AcceptedWrite, tag: string): LocalRowWrite[] {
    const [list, item] = partsOf(key) ?? []
    if (list === undefined || item === undefined) return []
    this.#lastNumber = hybridTime(wallMs, [this.#lastNumber])
    // The request id keeps two events apart whose numbers are equal since the clock was set back.
    const id = this.#lastNumber.toString(16).padStart(numberDigits, '0') + written.request
    const value = encodeEvent({ item, tag, before, after, isDelete: !written.value })
    return [{ type: 'put', key: eventKey(list, id), value }]
  }
}
