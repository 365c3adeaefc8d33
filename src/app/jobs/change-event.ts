/**
 * The stored form of a change event, which tells a back end of one write: a line of JSON, and then
 * the bytes of the entry's concurrent values (*siblings*) before and after the write. A large event
 * is split into parts.
 */
import { reservedKeys } from '../keys/reserved-keys.ts'
import { concatBytes } from '../../dynamo/core/bytes/bytes.ts'
import type { NewWrite } from '../../dynamo/core/versions/record.ts'
import { textOf, utf8 } from '../../store/support/text.ts'
import type { ChangeOrigin } from '../model/history-types.ts'

export type CapturedSibling = NewWrite<Uint8Array>

export interface EventHeader extends ChangeOrigin {
  readonly list: string
  readonly id: string
  readonly changeId: string
  /**
   * Names the device that has made the write and the server that has taken it, each by the last
   * characters of its id. The history joins changes only if they have the same source.
   */
  readonly source: string
  /** How many hooks in a row have led to this write. It bounds loops of hooks. */
  readonly depth: number | undefined
  /**
   * The retention of the history record, or 0 for ever. It is set only if a back end must still
   * write that record.
   */
  readonly keepMs: number | undefined
  /** True if the collection has a *hook*, an app's function that runs after each write. */
  readonly hasHook: boolean
  /**
   * True if the change sets a field or a value that the app has dropped from its model. A back end
   * that meets an unknown one normally takes its own model for outdated, and waits for a deploy.
   * With this flag it does not wait, because no deploy will bring it.
   *
   * The server that captures the write sets the flag, if its own model lacks the field and the
   * write is a page's or its own. Neither of those needs a newer model than that server's.
   */
  readonly isUndeclared?: true | undefined
  /**
   * The server that took the change while it was cut off from the others (*island mode*), and so
   * without a majority.
   */
  readonly island?: string | undefined
}

/** A sibling is stored once, with the length of its value, even if it is on both sides. */
interface StoredHeader extends EventHeader {
  readonly siblings: readonly (Omit<CapturedSibling, 'value'> & {
    readonly bytes: number | undefined
    readonly isIn: readonly [before: boolean, after: boolean]
  })[]
}

export interface Siblings {
  readonly before: readonly CapturedSibling[]
  readonly after: readonly CapturedSibling[]
}

/**
 * The size of a part. An entry may be as large as a stored value can be, and its event has the
 * entry twice, before and after the write. So an event may not fit into one stored value.
 */
const partBytes = 512 * 1024
const newline = 0x0a

/**
 * Encodes an event as parts, of which the first goes into the queue. The event's first byte says
 * how many further parts there are. That number is known only after encoding, so `_` holds its
 * place until then.
 */
export function encodeEvent(head: EventHeader, { before, after }: Siblings): readonly Uint8Array[] {
  const all = [...new Set([...before, ...after])]
  const siblings = all.map(each => {
    const { dot, request, wallTime, clusterMs, value } = each
    const isIn = [before.includes(each), after.includes(each)] as const
    return { dot, request, wallTime, clusterMs, bytes: value?.length, isIn }
  })
  const line = utf8(`_${JSON.stringify({ ...head, siblings } satisfies StoredHeader)}\n`)
  const bytes = concatBytes(line, ...all.flatMap(({ value }) => (value ? [value] : [])))
  const count = Math.ceil(bytes.length / partBytes)
  bytes[0] = count - 1
  return Array.from({ length: count }, (_, at) =>
    bytes.subarray(at * partBytes, (at + 1) * partBytes)
  )
}

/** The keys of an event's parts after the first. `item` is the event's name in the queue. */
export function furtherKeysOf(item: string, first: Uint8Array): readonly string[] {
  return Array.from(
    { length: first[0] ?? 0 },
    (_, at) => `${reservedKeys.jobs}:1:part:${item}:${at}`
  )
}

export function decodeEvent(parts: readonly Uint8Array[]): EventHeader & Siblings {
  const bytes = concatBytes(...parts)
  // The first byte counts the further parts, and the line of JSON follows it.
  let offset = bytes.indexOf(newline, 1) + 1
  const { siblings, ...head } = JSON.parse(textOf(bytes.subarray(1, offset)) ?? '') as StoredHeader
  const nextValue = (length: number): Uint8Array => {
    offset += length
    return bytes.subarray(offset - length, offset)
  }
  const all = siblings.map(({ bytes: length, ...sibling }) => ({
    ...sibling,
    value: length === undefined ? undefined : nextValue(length)
  }))
  return {
    ...head,
    before: all.filter(({ isIn: [isInBefore] }) => isInBefore),
    after: all.filter(({ isIn: [, isInAfter] }) => isInAfter)
  }
}
