/**
 * Builds the results of gets, ranges, writes and watches, in the tab or process that runs the peer.
 * Each result has a context, which the caller passes to its next write. The context is *sealed*: it
 * has a MAC that also covers its key, so that a caller can neither forge one nor use it for another
 * key. A `Seen` is what such a context holds: the vector clock and the writes that the caller was
 * shown.
 *
 * The context of a value that expires also has a *creation marker*, which tells a renewed value
 * from a new one under the same key (`dynamo/core/versions/beginning.ts`). `seenByWriter`,
 * `seenByPut` and `afterEnd` maintain that marker.
 */
import { seenByWriter } from '../../../dynamo/core/versions/beginning.ts'
import { afterEnd, seenByPut } from '../../../dynamo/core/versions/put-beginning.ts'
import { sealContext } from '../../../dynamo/core/versions/context-seal.ts'
import type { Seen, WholeRecord } from '../../../dynamo/core/versions/record.ts'
import { seenAfterPut } from '../../../dynamo/core/versions/puts.ts'
import type { PutOutcome } from '../../../dynamo/protocol/machine/effect.ts'
import type {
  GetResult,
  PutResult,
  RangeChange,
  RangeEntry,
  SiblingInfo,
  WatchChange
} from '../../api/requests.ts'
import type { Run } from '../../engine/driver/run.ts'
import { mustBeMet, type CheckedRequestOptions } from '../../engine/input/options.ts'
import { itemOf } from '../local/stored-view.ts'
import { textOf } from '../../support/text.ts'
import { withoutMissedMove } from './departures.ts'
import type { RangeReading } from './range-scan.ts'
import type { Reading } from './reads.ts'
import { getError, putError, putResult } from './results.ts'
import { contents, getResult, siblingInfos, withContext, type Shown } from './read-results.ts'
import { smallTextOf, withLargeTexts } from './large-texts.ts'
import { emptyContext, withDots } from '../../../dynamo/core/versions/causal-context.ts'
import type { ExpiryIntent } from '../../../dynamo/core/versions/put-expiry.ts'

type Sealer = Pick<Run, 'protocol' | 'seal' | 'clock'>

/** The `Seen` of a caller who was shown this record just now, added to what it saw `earlier`. */
export function seenIn(run: Sealer, shown: WholeRecord, earlier?: Seen): Seen {
  return seenByWriter(withoutMissedMove(shown), serversMs(run), earlier)
}

/**
 * The `Seen` of a user who edits a value in a server-rendered page. `writes` are the writes that
 * the HTML showed. Her device may not have them yet, and her edit must supersede them all the same.
 * Returns `undefined` if there are none.
 */
export function seenRendered(writes: Seen['writes'] = []): Seen | undefined {
  const dots = writes.map(({ dot }) => dot)
  return writes.length === 0 ? undefined : { context: withDots(emptyContext, dots), writes }
}

/** The `Seen` that a put sends: the caller's, with the markers of its creation and its expiry. */
export function seenForPut(
  run: Sealer & Pick<Run, 'tickets'>,
  seen: Seen,
  expiresAtMs: number,
  intent: ExpiryIntent
): Seen {
  const { tickets } = run
  // A device that has started offline may have no ticket yet.
  const isClient = tickets !== undefined && (tickets.info?.role ?? 'client') === 'client'
  const writer = run.protocol.replicaId
  return seenByPut(seen, { expiresAtMs, intent, isClient, writer, wallMs: serversMs(run) })
}

/** What a call's options say about the expiry, or `otherwise` if they say nothing. */
export function expiryIntentOf(
  { omitsExpiry, expiresAtMs }: CheckedRequestOptions,
  otherwise: 'kept' | 'none'
): ExpiryIntent {
  return omitsExpiry ?? (expiresAtMs === undefined ? otherwise : 'named')
}

/** The present wall time by the servers' clocks. */
export function serversMs({ protocol, clock }: Sealer): number {
  return clock.wallMs() - protocol.clockLeadMs
}

/** What a read has found, whether or not it met its quorum. */
export function resultOf(run: Sealer, key: Uint8Array, reading: Reading): GetResult {
  return withLargeTexts(
    getResult(
      reading,
      run.protocol.members,
      () => sealContext(run.seal, key, seenIn(run, reading.record)),
      smallTextOf
    )
  )
}

/** The result of a read that met its quorum. Otherwise throws its error. */
export function readResult(
  run: Sealer,
  key: Uint8Array,
  reading: Reading,
  request: CheckedRequestOptions
): GetResult {
  mustBeRead(run, key, reading, request)
  return resultOf(run, key, reading)
}

/** Throws the error of a read that has missed its quorum. */
export function mustBeRead(
  run: Sealer,
  key: Uint8Array,
  reading: Reading,
  request: CheckedRequestOptions
): void {
  if (reading.status !== 'ok')
    throw getError(reading, resultOf(run, key, reading), mustBeMet(request, 'r'))
}

/** The `siblings` of {@link resultOf}, for a caller that needs no more of the result. */
export function siblingsOf(run: Sealer, record: WholeRecord): readonly SiblingInfo[] {
  const siblings = siblingInfos(record, run.protocol.members, smallTextOf)
  return withLargeTexts({ siblings, texts: [] }).siblings
}

/** The result of an acknowledged write that had `seen` this much. */
export function writeResult(
  { seal }: Sealer,
  key: Uint8Array,
  seen: Seen,
  outcome: PutOutcome
): PutResult {
  const { dot, stamp, request } = outcome
  if (dot === undefined) throw putError(outcome)
  return putResult(outcome, () =>
    sealContext(seal, key, seenAfterPut(seen, { request, dot }, stamp))
  )
}

export function deleteResult(
  run: Sealer,
  key: Uint8Array,
  seen: Seen,
  outcome: PutOutcome
): PutResult {
  return writeResult(run, key, afterEnd(seen, serversMs(run)), outcome)
}

export function keyChange(run: Sealer, key: Uint8Array, shown: Shown): WatchChange {
  return withLargeTexts(withSmallTexts(run, key, shown))
}

/**
 * The parts of a result, which gives each value both as bytes and as text. Only small values are
 * decoded here. `withLargeTexts` adds getters that decode a large one at its first use.
 */
export function withSmallTexts(run: Sealer, key: Uint8Array, shown: Shown): WatchChange {
  return withContext(
    { key: key.slice(), ...contents(shown, run.protocol.members, smallTextOf) },
    () => sealContext(run.seal, key, seenIn(run, shown.record))
  )
}

const sealer = Symbol('sealer')

/**
 * Sealing takes a sixth of a range's time, and most readers never write. So an entry's `context` is
 * sealed at its first use. The property has a setter too, so that a program can store a newer
 * context in the entry.
 */
const lazyContext = {
  enumerable: true,
  configurable: true,
  get(this: { readonly [sealer]: () => Uint8Array }): unknown {
    if (!contexts.has(this)) contexts.set(this, this[sealer]())
    return contexts.get(this)
  },
  set(this: object, context: unknown): void {
    contexts.set(this, context)
  }
}
const contexts = new WeakMap<object, unknown>()

export function rangeChange(
  run: Sealer,
  { items, next, from, isWhole }: RangeReading
): RangeChange {
  const entries = items.map(({ key, record }): RangeEntry => {
    const { values, texts, siblings } = contents(
      { record, from },
      run.protocol.members,
      smallTextOf
    )
    const item = itemOf(key).slice()
    const entry = { key: key.slice(), item, itemText: textOf(item), values, texts, siblings }
    Object.defineProperty(entry, sealer, {
      value: () => sealContext(run.seal, key, seenIn(run, record))
    })
    return withLargeTexts(Object.defineProperty(entry, 'context', lazyContext) as RangeEntry)
  })
  return { entries, next, from, isWhole }
}
