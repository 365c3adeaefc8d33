/**
 * The frames of a mailbox's WebSocket: JSON, with segments in base64url. Unknown fields are
 * ignored, so that a later release can add some. `store/mailbox/README.md` explains the protocol.
 *
 * A member lists, reads and appends, and each request gets an `answer` with its `id`. The relay
 * pushes other members' segments as `appended`, and the member returns flow-control credit by
 * `ack`. A writer whose append has lost against another's joins the writers' queue by `queue`. She
 * appends when she gets `turn`, or gives up by `release`.
 *
 * A mailbox is a log of *segments*. Its *listing* is their names, and its *head* is the newest
 * name.
 *
 * An append is a compare-and-swap on the listing, so of two writers at once one loses. Without the
 * queue, a member on a slow connection could lose every time.
 */
import { fits, isCount, listOf, optional, parsed, unionOf } from '../dynamo/core/json-shapes.ts'
import type { AppendResult } from '../dynamo/ports/mailbox.ts'
import { isSegmentName } from './listing.ts'

/**
 * These texts are fixed, so that Cloudflare can answer a heartbeat without waking the relay's code.
 */
export const heartbeat = { ping: 'ping', pong: 'pong' } as const
/** A frame cannot be cancelled, and holds up those behind it. So larger segments travel by HTTP. */
export const socketSegmentBytesMax: number = 16 * 1024
/** Flow control: the bytes of segments that a relay may push before the reader acknowledges them. */
export const pushWindowBytes: number = 16 * 1024
/**
 * Only a member who may write can queue, because a viewer could otherwise hold up the writers. So a
 * `queue` frame has a `proof`, which is a segment that the mailbox's key has signed. That segment
 * has the number 0, while real segments are numbered from 1. So a proof is never stored, and a
 * viewer cannot download one and pass it off as her own.
 */
export const proofNumber = 0
/** No request has this id. An answer with it only tells the head. */
export const unaskedId = 0

/** In a `list` request, `known` is the digest of the listing that the member has already. */
export type SocketRequest =
  | { readonly type: 'list'; readonly known: string }
  | { readonly type: 'read'; readonly name: string }
  | { readonly type: 'append'; readonly segment: string }

export type MemberFrame =
  | (SocketRequest & { readonly id: number })
  | { readonly type: 'queue'; readonly proof: string }
  | { readonly type: 'release' }
  | { readonly type: 'ack'; readonly bytes: number }

/**
 * An answer has the field that its request asks for. It has none if the listing is unchanged or the
 * segment is gone.
 */
export interface SocketAnswer {
  readonly names?: readonly string[] | undefined
  readonly segment?: string | undefined
  readonly result?: AppendResult | undefined
}

/**
 * One append, as a change of the listing that had the digest `previous`. It adds the segment
 * `name`, and removes the segments whose numbers are in `replaces`.
 */
export interface ListingChange {
  readonly previous: string
  readonly replaces: readonly number[]
  readonly name: string
}

/**
 * A `head` is the name of the newest segment, or `''` for an empty mailbox. With `confirmsHead`,
 * the relay promises that each pong comes after a frame with the head that the mailbox had when the
 * ping arrived, or with a later head. So if Ada appends before Ben's ping arrives, Ben learns of
 * that before he gets his pong. Members rely on that, so they close a socket whose `hello` makes no
 * such promise, and go on by HTTP.
 */
export type RelayEvent =
  | { readonly type: 'hello'; readonly head: string; readonly confirmsHead: true }
  | ({ readonly type: 'answer'; readonly id: number; readonly head?: string } & SocketAnswer)
  | ({ readonly type: 'appended'; readonly segment?: string | undefined } & ListingChange)
  | { readonly type: 'turn' }

export type RelayFrame = RelayEvent & { readonly wallMs: number }

const isText = (value: unknown): value is string => typeof value === 'string'
const isName = (value: unknown): boolean => isText(value) && isSegmentName(value)
const isResult = (value: unknown): value is AppendResult =>
  fits(value, { status: status => status === 'stored' || status === 'conflict' }) ||
  fits(value, {
    status: status => status === 'full',
    freeBytes: Number.isSafeInteger,
    message: isText
  })

const isMemberFrame = unionOf<MemberFrame>({
  list: { id: isCount, known: isText },
  read: { id: isCount, name: isName },
  append: { id: isCount, segment: isText },
  queue: { proof: isText },
  release: {},
  ack: { bytes: isCount }
})

const isRelayEvent = unionOf<RelayEvent>({
  hello: { head: isText, confirmsHead: value => value === true },
  answer: {
    id: isCount,
    head: optional(isText),
    names: optional(listOf(isText)),
    segment: optional(isText),
    result: optional(isResult)
  },
  appended: {
    previous: isText,
    replaces: listOf(isCount),
    name: isName,
    segment: optional(isText)
  },
  turn: {}
})

/** Returns the head that a frame tells, if it tells one. */
export function headIn(event: RelayEvent): string | undefined {
  if (event.type === 'turn') return undefined
  return event.type === 'appended' ? event.name : event.head
}

/** Returns `undefined` for a malformed frame. */
export function parseMemberFrame(text: string): MemberFrame | undefined {
  return parsed(text, isMemberFrame)
}

/** Returns `undefined` for a malformed frame. */
export function parseRelayFrame(text: string): RelayFrame | undefined {
  const frame = parsed(text, isRelayEvent)
  return fits(frame, { wallMs: Number.isFinite }) ? (frame as RelayFrame) : undefined
}
