/**
 * Turns the protocol's outcomes of gets, ranges and puts into what callers see: a result, or a
 * typed error with advice.
 *
 * A read's quorum is *explicit* if the read must fail without it: the caller has passed an `r`
 * above 1, or `sloppy: false`. Any other read may be answered from this peer's local view, so a
 * missed quorum is an error for it only if the peer knows nothing of the key or the list.
 */
import { counted } from '../../../dynamo/core/text/counted.ts'
import { formatDot } from '../../../dynamo/core/versions/dot.ts'
import { StoreError, type ErrorCode } from '../../../dynamo/core/errors.ts'
import {
  heldSiblingsMax,
  readBytesMax,
  recordBytesMax,
  siblingsMax
} from '../../../dynamo/core/limits.ts'
import type { GetOutcome, PutOutcome } from '../../../dynamo/protocol/machine/effect.ts'
import { textOf } from '../../support/text.ts'
import type { GetResult, PutResult } from '../../api/requests.ts'
import { type SealedContext, withContext } from './read-results.ts'

/** The result of a put that was acknowledged. */
export function putResult(outcome: PutOutcome, context: SealedContext): PutResult {
  const { dot, acknowledged, hinted, durable, coordinator, request, siblings, w, n } = outcome
  if (dot === undefined || coordinator === undefined) throw putError(outcome)
  // Copy the arrays: the coordinator keeps the originals for retries of the request.
  return withContext(
    {
      acknowledged: [...acknowledged],
      hinted: [...hinted],
      durable,
      coordinator,
      requestId: request,
      dot: formatDot(dot),
      siblings,
      w,
      n
    },
    context
  )
}

/**
 * The error of a get that has failed. `partial` is what the get has collected, and the error's
 * `details` have its values and its context. If the key has more values than a read returns, or
 * than arrived in time, those are the first values.
 *
 * The exception is `ERR_NOT_KNOWN_YET`, for a missed quorum that was not explicit. This peer then
 * knows nothing of the key, so the error has no values.
 */
export function getError(
  outcome: GetOutcome,
  partial: GetResult,
  isQuorumExplicit: boolean
): StoreError {
  const details = {
    needed: outcome.r,
    n: outcome.n,
    replied: outcome.replied,
    values: partial.values,
    context: partial.context
  }
  if (outcome.status === 'too-large')
    return new StoreError(
      'ERR_TOO_MANY_SIBLINGS',
      `The key has more values than a read returns (${readBytesMax} bytes, or ` +
        `${heldSiblingsMax / 2} values). ${mergeFirst}`,
      {
        details
      }
    )
  if (outcome.status === 'unfinished')
    return new StoreError(
      'ERR_READ_QUORUM',
      `Not all values of the key came in time. Read with a longer timeoutMs. Or: ${mergeFirst}`,
      {
        details
      }
    )
  if (outcome.status === 'overloaded') return new StoreError('ERR_OVERLOADED', tooBusy, { details })
  if (!isQuorumExplicit)
    return new StoreError('ERR_NOT_KNOWN_YET', notKnownYet, {
      details: { needed: outcome.r, n: outcome.n, replied: outcome.replied }
    })
  return new StoreError(
    'ERR_READ_QUORUM',
    `${readQuorumMessage(outcome)} details.values holds what came.`,
    {
      details
    }
  )
}

/**
 * Explains a missed read quorum. R replies may not be enough, because a fallback or an owner with
 * incomplete copies cannot rule out a newer version.
 */
function readQuorumMessage({ replied, r, n }: Pick<GetOutcome, 'replied' | 'r' | 'n'>): string {
  if (n === 0) return noOwners
  const advice = 'Try again, or read with a smaller r.'
  if (n < r)
    return (
      `This read needs replies of ${r} owners (R), and this peer knows of only ${n} so far. ` +
      advice
    )
  const needs = `This read needs replies of ${r} of the ${counted(n, 'owner')} (R)`
  if (replied.length < r)
    return `${needs}, and ${counted(replied.length, 'peer')} replied in time. ${advice}`
  return (
    `${needs}. ${counted(replied.length, 'peer')} replied, but too few of them are owners ` +
    `that have all copies: others are away, or still receive theirs. ${advice}`
  )
}

/** The error of a range that did not reach its quorum. */
export function rangeError(
  replied: readonly string[],
  r: number,
  n: number,
  isQuorumExplicit: boolean
): StoreError {
  const details = { needed: r, n, replied: [...replied] }
  if (!isQuorumExplicit)
    return new StoreError(
      'ERR_NOT_KNOWN_YET',
      notKnownYet.replace('this key has a value', 'this list has items'),
      { details }
    )
  return new StoreError(
    'ERR_READ_QUORUM',
    readQuorumMessage({ replied: replied as GetOutcome['replied'], r, n }),
    { details }
  )
}

const noOwners =
  'This peer knows no owner to ask: it has not met its cluster yet, or no member stores ' +
  'data. Try again when it has joined. ' +
  'status().joinFailures says why an address leads to no peer.'
const mergeFirst =
  'details.values holds the first of them: ' +
  'merge these, write the result with details.context, and read again.'
const notKnownYet =
  'Whether this key has a value is not known yet: ' +
  "its owners cannot be reached or its group's data has not arrived, and this peer keeps no copy of it. " +
  'Show that it is loading, and try again. ' +
  'Or put without a context, which writes beside whatever is there ' +
  '(with w: 1 where only this peer is left).'

const tooBusy =
  'The peers that store this key are overloaded: they have too much to do at the moment, or this client is past ' +
  'the limits of its ticket. Try again in a few seconds, and not more often than before.'

/**
 * The error for each status of a failed put. Where the message is empty, `quorumMessage` builds one
 * from the put's outcome.
 */
export const PUT_ERRORS: {
  readonly [Status in Exclude<PutOutcome['status'], 'ok'>]: readonly [
    code: ErrorCode,
    message: string
  ]
} = {
  quorum: ['ERR_WRITE_QUORUM', ''],
  expired: ['ERR_WRITE_QUORUM', ''],
  outdated: ['ERR_CONFLICT', 'The key has a write that this one has not seen. Read it again.'],
  overloaded: ['ERR_OVERLOADED', tooBusy],
  declined: ['ERR_OVERLOADED', tooBusy],
  forbidden: [
    'ERR_FORBIDDEN',
    'The ticket that the owners know of this peer has no grant to write this key.'
  ],
  rejected: ['ERR_REJECTED', 'The server has refused this write.'],
  deferred: ['ERR_DEFERRED', 'No server takes this write yet.'],
  full: [
    'ERR_QUOTA',
    'No reachable peer has room for this write. ' +
      'Free space on its disk. If storageBytesMax is set, raise it, or delete entries.'
  ],
  failed: [
    'ERR_IO',
    'No reachable peer could store this write: their storage fails. ' +
      'Their logs and `dynamesh status` say why. Fix it, then try again.'
  ],
  'hints-full': [
    'ERR_HINTS_FULL',
    'The reachable peers hold as many hints as they may for the owners that are away. ' +
      'Bring the owners back, or evict them.'
  ],
  'max-keys': [
    'ERR_MAX_KEYS',
    'The peers that store this key hold as many keys as they may. ' +
      'Existing keys can still be written. Add a server, or raise keysMax.'
  ],
  'list-full': [
    'ERR_LIST_FULL',
    'The list has as many items as the ticket allows (itemsMax). ' +
      'Delete one, or get a ticket that allows more.'
  ],
  'not-owner': [
    'ERR_NOT_OWNER',
    'The peers asked do not consider themselves owners of this key: ' +
      'their view of the ring differs. Try again in a moment.'
  ],
  'too-many-siblings': [
    'ERR_TOO_MANY_SIBLINGS',
    `The key has as many concurrent values, or bytes of them, as it may (${siblingsMax} ` +
      `values, ${recordBytesMax} bytes). Read it, merge the values (details.values) and write ` +
      'with the context (details.context).'
  ]
}

/**
 * The error of a put that was not acknowledged. `extra` is added to its `details`, such as the
 * values that the caller must merge. `isLeaving` says that this peer is leaving the cluster, which
 * changes the advice for a missed quorum.
 */
export function putError(
  outcome: PutOutcome,
  extra: Readonly<Record<string, unknown>> = {},
  isLeaving = false
): StoreError {
  const { status, mayHaveHappened, acknowledged, w, request, dot } = outcome
  const [code, message] = PUT_ERRORS[status === 'ok' ? 'quorum' : status]
  const reason = outcome.reason && textOf(outcome.reason)
  const details = {
    acknowledged: [...acknowledged],
    acked: acknowledged.length,
    needed: w,
    requestId: request,
    dot: dot === undefined ? undefined : formatDot(dot),
    ...(reason !== undefined && { reason }),
    ...extra
  }
  const messageWithReason = reason === undefined ? message : `${message} ${reason}`
  return new StoreError(
    code,
    message === '' ? quorumMessage(outcome, isLeaving) : messageWithReason,
    {
      outcome: mayHaveHappened ? 'indeterminate' : 'none',
      details
    }
  )
}

function quorumMessage(
  { acknowledged, w, mayHaveHappened, isOverload }: PutOutcome,
  isLeaving: boolean
): string {
  const known = mayHaveHappened
    ? 'the write may still become visible; a retry with details.requestId cannot count twice'
    : 'nothing was written'
  const stored =
    acknowledged.length < w
      ? `${counted(acknowledged.length, 'peer')} stored it in time`
      : 'not all that had to confirm it did so in time'
  const facts = `This write needs ${counted(w, 'peer')} to store it (W), and ${stored}: ${known}.`
  if (isOverload)
    return `${facts} The owners are overloaded. Try again in a few seconds, and not more often than before.`
  let advice = 'Try again. A peer of weight 0 stores nothing itself, so it cannot write offline.'
  if (isLeaving)
    advice = 'This peer is leaving, so it keeps no write to send later. Write through another peer.'
  else if (w > 1) advice = 'Try again, or write with a smaller w.'
  return (
    `${facts} ${advice} members() shows who is away; evict who will not come back. ` +
    'If nobody is away, the owners may be overloaded.'
  )
}
