/**
 * Makes the gets, puts and list reads of simulated clients. Each goes through a peer's public API,
 * and its result or error becomes an *answer* that the checks can inspect. That API gives a context
 * as an opaque token. With the cluster's `seal`, a token is made from a vector clock
 * (`sealContext`), or turned back into one (`openContext`).
 *
 * The API also tells a caller less about a write than the checks need, such as its dot and its
 * coordinator. So a write's answer is built from the protocol's own `PutOutcome`, which the
 * simulated peer has recorded, and the two are checked against each other.
 */
import { decodeUtf8 } from '../../dynamo/core/bytes/codec.ts'
import { assert, isStoreError, StoreError, type ErrorCode } from '../../dynamo/core/errors.ts'
import { requestOf, type PeerId, type RequestId } from '../../dynamo/core/identifiers.ts'
import { retryIdOf } from '../../dynamo/core/request-names.ts'
import { storedRequest } from '../../dynamo/core/stored-request.ts'
import type { CausalContext } from '../../dynamo/core/versions/causal-context.ts'
import { openContext } from '../../dynamo/core/versions/context-token.ts'
import { sealContext, type ContextSeal } from '../../dynamo/core/versions/context-seal.ts'
import { parseDot } from '../../dynamo/core/versions/dot.ts'
import {
  maximalSiblings,
  nothingSeen,
  nothingSuperseded,
  type Seen,
  type StoredRecord,
  type WholeRecord
} from '../../dynamo/core/versions/record.ts'
import { toldWhole } from '../../dynamo/core/versions/record-values.ts'
import type { GetOutcome, PutOutcome } from '../../dynamo/protocol/machine/effect.ts'
import type { DeleteResult, GetResult, PutResult } from '../../store/api/requests.ts'
import type { Peer } from '../../store/api/peer.ts'
import { keyText } from './trace.ts'

/** A simulated peer, as its clients need it. */
export interface CalledPeer {
  call<Answer>(ask: (peer: Peer) => Promise<Answer>): Promise<Answer | undefined>
  outcomeOf(request: string): PutOutcome | undefined
}

export interface CallOptions {
  /** R or W. @default 2 */
  readonly quorum?: number
  /** @default true */
  readonly sloppy?: boolean
  /** @default 5,000 */
  readonly timeoutMs?: number
}

export interface PutInput extends CallOptions {
  /** What the caller has read: the context of an answer, or that of a record. @default nothing */
  readonly context?: Seen | CausalContext
  /** @default a new one */
  readonly request?: RequestId
}

/**
 * What a client has read. It also exposes the context's fields directly, because scripts inspect
 * the vector.
 */
export interface ReadContext extends Seen, CausalContext {}

export interface GetAnswer {
  readonly status: GetOutcome['status'] | 'crashed'
  /** Values as callers see them, sorted; deletes are left out. */
  readonly values: readonly string[]
  readonly context: ReadContext
  /** `kept`: the peer's local copy, because the owners did not answer. */
  readonly from: 'owners' | 'kept'
  readonly replied: readonly PeerId[]
  readonly r: number
  readonly n: number
}

export interface PutAnswer extends Omit<PutOutcome, 'status'> {
  /** `nothing-to-delete`: nothing was written. */
  readonly status: PutOutcome['status'] | 'crashed' | 'nothing-to-delete'
  /** What the caller has seen after this write. */
  readonly context: ReadContext
}

/** A call of a client. */
export interface AskedCall {
  readonly kind: 'get' | 'put'
  readonly peer: PeerId
  readonly key: string
  readonly quorum: number
  readonly sloppy: boolean
  readonly askedAtMs: number
}

/** What a get showed: the answer, and the versions behind it where it succeeded. */
export interface Shown {
  readonly answer: GetAnswer
  readonly record: WholeRecord | undefined
}

const crashedGet: GetAnswer = {
  status: 'crashed',
  values: [],
  context: readContext(nothingSeen),
  from: 'owners',
  replied: [],
  r: 0,
  n: 0
}

/** How a caller reads a list: pages of this many items, from the first on or from the last. */
export interface ListCall extends CallOptions {
  readonly limit: number
  readonly reverse: boolean
}

/** What a whole list showed, read page by page. */
export interface ListAnswer {
  readonly status: GetOutcome['status'] | 'crashed'
  /** The key and record of each item that has a value, in the order returned. */
  readonly items: readonly { readonly key: string; readonly record: WholeRecord }[]
  /** Peers that answered for all of it; none where a page came from the peer's cached copies. */
  readonly replied: readonly PeerId[]
}

/** Reads all of a list as a user of the peer does. */
export async function readList(
  peer: CalledPeer,
  seal: ContextSeal,
  list: string,
  { quorum, sloppy, timeoutMs, limit, reverse }: Required<ListCall>
): Promise<ListAnswer> {
  const items: ListAnswer['items'][number][] = []
  let replied: readonly string[] | undefined
  let next: Uint8Array | undefined
  try {
    do {
      const cursorOption = reverse ? 'to' : 'from'
      const bounds = next === undefined ? {} : { [cursorOption]: next }
      const options = { r: quorum, sloppy, timeoutMs, limit, reverse, ...bounds }
      const page = await peer.call(asked => asked.range(list, options))
      if (page === undefined) return { status: 'crashed', items: [], replied: [] }
      for (const entry of page.entries)
        items.push({
          key: keyText(entry.key),
          record: recordOf(entry, openContext(seal, entry.key, entry.context).context)
        })
      const answered: readonly string[] = page.from === 'kept' ? [] : page.replied
      replied = replied?.filter(each => answered.includes(each)) ?? answered
      ;({ next } = page)
    } while (next !== undefined)
    return { status: 'ok', items, replied: peerIds(replied) }
  } catch (error) {
    if (!isStoreError(error)) throw error
    return { status: readStatusOf(error.code), items: [], replied: [] }
  }
}

/** Reads a key as a user of the peer does. */
export async function readKey(
  peer: CalledPeer,
  seal: ContextSeal,
  bytes: Uint8Array,
  { quorum, sloppy, timeoutMs }: Required<CallOptions>
): Promise<Shown> {
  try {
    const result = await peer.call(asked => asked.get(bytes, { r: quorum, sloppy, timeoutMs }))
    if (result === undefined) return { answer: crashedGet, record: undefined }
    const context = readContext(openContext(seal, bytes, result.context))
    const record = recordOf(result, context.context)
    const { from, replied, r, n } = result
    return {
      answer: {
        status: 'ok',
        values: valuesOf(record),
        context,
        from,
        replied: peerIds(replied),
        r,
        n
      },
      record
    }
  } catch (error) {
    if (!isStoreError(error)) throw error
    return { answer: answerOfFailedGet(error, seal, bytes), record: undefined }
  }
}

/** Builds the answer of a failed get from its error's details. */
function answerOfFailedGet(error: StoreError, seal: ContextSeal, bytes: Uint8Array): GetAnswer {
  const {
    replied = [],
    needed = 0,
    n = 0
  } = error.details as {
    readonly replied?: readonly string[]
    readonly needed?: number
    readonly n?: number
  }
  const values = (error.details['values'] ?? []) as readonly Uint8Array[]
  const texts = values.map(value => decodeUtf8(value) ?? '').sort()
  const status = readStatusOf(error.code)
  // A get that finds too many siblings fails, but its error has some of them, with their context. A
  // client gets out of that state by merging those and writing with that context.
  const context =
    status === 'too-large'
      ? readContext(openContext(seal, bytes, error.details['context'] as Uint8Array))
      : crashedGet.context
  return { ...crashedGet, status, values: texts, context, replied: peerIds(replied), r: needed, n }
}

function readStatusOf(code: ErrorCode): GetAnswer['status'] {
  if (code === 'ERR_READ_QUORUM' || code === 'ERR_NOT_KNOWN_YET') return 'quorum'
  if (code === 'ERR_TOO_MANY_SIBLINGS') return 'too-large'
  return code === 'ERR_OVERLOADED' ? 'overloaded' : 'crashed'
}

/** What a get answered, as a record. */
function recordOf({ siblings }: Pick<GetResult, 'siblings'>, context: CausalContext): WholeRecord {
  return {
    context,
    siblings: siblings.map(({ dot, requestId, value, hybridTime }) => ({
      dot: parseDot(dot),
      request: requestId as RequestId,
      value,
      wallTime: hybridTime,
      // Callers are not told the cluster's time.
      clusterMs: 0,
      superseded: nothingSuperseded
    }))
  }
}

/** A write of a client; without a value it is a delete. */
export interface AskedWrite {
  readonly key: Uint8Array
  readonly value: Uint8Array | undefined
  readonly request: RequestId
  readonly context: Seen
}

/**
 * Returns the request id under which a write is stored, which derives from the caller's id and the
 * value. A client that retries passes the id from an earlier answer, which is a stored id already,
 * and must not change. `storedRequest` cannot recognise the stored id of a delete, so that test is
 * made here.
 */
export function requestFor(id: RequestId, value: Uint8Array | undefined): RequestId {
  return requestOf(id, value) === id ? id : storedRequest(id, value)
}

/**
 * Turns either form of a context into a `Seen`, which is a vector clock with the request ids of the
 * writes that the caller has read. A record's context is only the clock, and so gets no ids.
 */
export function seenIn(given: Seen | CausalContext | undefined | null): Seen {
  if (given === undefined || given === null) return nothingSeen
  const { context = given, writes = nothingSuperseded } = given as Partial<Seen>
  if ('vector' in Object(context)) return { context: context as CausalContext, writes }
  throw new StoreError(
    'ERR_CONTEXT_MALFORMED',
    'In a simulation, a context is the `context` of an answer or of a record.'
  )
}

/** Writes or deletes a key as a user of the peer does. */
export async function writeKey(
  peer: CalledPeer,
  seal: ContextSeal,
  { key: bytes, value, request, context }: AskedWrite,
  { quorum, sloppy, timeoutMs }: Required<CallOptions>
): Promise<PutAnswer> {
  const token = sealContext(seal, bytes, context)
  const options = { w: quorum, sloppy, timeoutMs, requestId: retryIdOf(request) }
  const answerOf = (result: PutResult | DeleteResult): PutAnswer => {
    const outcome = peer.outcomeOf(request)
    if (outcome === undefined)
      return {
        ...unanswered(request, context),
        status: 'nothing-to-delete',
        mayHaveHappened: false
      }
    assert(
      outcome.status === 'ok',
      `a write that ended as ${outcome.status} was told to its caller as a success`
    )
    // `outcome` is that of the latest attempt with this request id, which may not be the caller's.
    // Say that Ada retries a write. Before her call resolves, her outbox sends the same write once
    // more, with a W of its own. `outcome` then has the outbox's W. So a put's W is taken from the
    // result of her call. A delete's result has no W, so the outcome's is used, but at most the W
    // that she has asked for.
    const w = 'w' in result ? result.w : Math.min(outcome.w, quorum)
    return { ...outcome, w, context: readContext(openContext(seal, bytes, result.context)) }
  }
  try {
    const result = await peer.call<PutResult | DeleteResult>(asked =>
      value === undefined
        ? asked.delete(bytes, token, options)
        : asked.put(bytes, token, value, options)
    )
    return result === undefined ? unanswered(request, context) : answerOf(result)
  } catch (error) {
    if (!isStoreError(error)) throw error
    const outcome = peer.outcomeOf(request)
    if (outcome === undefined)
      return {
        ...unanswered(request, context),
        status: statusOf(error.code),
        mayHaveHappened: error.outcome !== 'none'
      }
    const isOutcomeReported = outcome.mayHaveHappened === (error.outcome !== 'none')
    assert(
      isOutcomeReported && outcome.status !== 'ok',
      `a write that ended as ${outcome.status} was told as ${error.code}, ${error.outcome}`
    )
    return { ...outcome, context: readContext(context) }
  }
}

function readContext(seen: Seen): ReadContext {
  return { ...seen, ...seen.context }
}

function unanswered(request: RequestId, context: Seen): PutAnswer {
  return {
    kind: 'put',
    status: 'crashed',
    reason: undefined,
    isOverload: false,
    isAlone: false,
    mayHaveHappened: true,
    dot: undefined,
    stamp: 0,
    wallTime: 0,
    coordinator: undefined,
    acknowledged: [],
    hinted: [],
    durable: false,
    siblings: 0,
    request,
    w: 0,
    n: 0,
    context: readContext(context)
  }
}

/** The status of a write that never reached the protocol. */
function statusOf(code: ErrorCode): PutAnswer['status'] {
  if (code === 'ERR_OVERLOADED') return 'overloaded'
  return code === 'ERR_CLOSED' ? 'crashed' : 'quorum'
}

function peerIds(names: readonly string[]): readonly PeerId[] {
  return names as readonly PeerId[]
}

/** Values as callers see them, sorted. */
export function valuesOf(record: StoredRecord): readonly string[] {
  return maximalSiblings(toldWhole(record))
    .flatMap(({ value }) => (value === undefined ? [] : [decodeUtf8(value) ?? '']))
    .sort()
}
