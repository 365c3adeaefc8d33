/**
 * What a get has gathered. Replies of small records are whole; of a large one a reply has the dots of all siblings. The
 * values are asked for afterwards, a message at a time and each from one peer: a large record travels once, and is in memory once.
 */
import type { PeerId } from '../../core/identifiers.ts'
import { readBytesMax } from '../../core/limits.ts'
import { covers } from '../../core/versions/causal-context.ts'
import { compareDots, type Dot } from '../../core/versions/dot.ts'
import { emptyRecord, type Sibling, type StoredRecord, type WholeRecord } from '../../core/versions/record.ts'
import {
  isAtHand,
  mergeWithValues,
  siblingsAlone,
  siblingsFrom,
  toldWhole,
  withoutEvent,
  withValues
} from '../../core/versions/record-values.ts'
import type { Instant } from '../machine/instant.ts'
import type { ReplyTimes } from '../membership/reply-times.ts'
import type { MessageOf } from '../wire/messages.ts'

/** Time for reading the values of a full message; after it they are asked for elsewhere. */
const readingMs = 2000
/** Pause when nobody has answered. */
const pauseMs = 200

/** What a peer says of its copy: it vouches for it as an owner, it lacks copies of others, or it was asked as an owner and is none, or as a fallback. */
export type Standing = 'whole' | 'lacking' | 'not-owner' | 'fallback'

/** What one peer answered. */
export interface Reply {
  readonly record: StoredRecord | undefined
  readonly standing: Standing
}

export class Gathering {
  /** All that the replies say. */
  record: StoredRecord = emptyRecord
  /** Who was asked for further values, by the number of the message. */
  readonly #asked = new Map<number, PeerId>()
  readonly #silent = new Set<PeerId>()
  readonly #times: Pick<ReplyTimes, 'dueMs'>
  readonly #known: readonly Sibling[]
  #last = 0
  #lastMs = 0
  /** When values are asked for again, unless they come. */
  againAtMs: number = Number.NEGATIVE_INFINITY

  /** `known` is what the reader has already: its values need not come again. */
  constructor(times: Pick<ReplyTimes, 'dueMs'>, known: WholeRecord = emptyRecord) {
    this.#times = times
    this.#known = known.siblings
  }

  /** Numbers of the messages that asked for further values. */
  get numbers(): Iterable<number> {
    return this.#asked.keys()
  }

  add(record: StoredRecord): void {
    this.record = withValues(mergeWithValues(this.record, record), this.#known)
  }

  /** What the caller gets: all siblings, or as many as a read returns. */
  answer(): { readonly record: WholeRecord; readonly isAll: boolean } {
    const siblings = this.#returned()
    const isAll = siblings.length === this.record.siblings.length
    return { record: toldWhole(isAll ? this.record : siblingsAlone(siblings)), isAll }
  }

  /** The first event of the answer whose value has not come. Of one that nobody holds any more nothing is known. */
  missing(replies: Iterable<StoredRecord | undefined>): Dot | undefined {
    const dot = this.#returned().find(sibling => !isAtHand(sibling))?.dot
    if (dot === undefined || [...replies].some(reply => hasEvent(reply, dot))) return dot
    this.record = withoutEvent(this.record, dot)
    return this.missing(replies)
  }

  #returned(): readonly Sibling[] {
    return siblingsFrom(this.record, undefined, readBytesMax)
  }

  /** Chooses whom of `holders` to ask with message `id`; nobody while another may answer, or all were silent. */
  choose(now: Instant, id: number, holders: readonly PeerId[]): PeerId | undefined {
    if (now.ms < this.againAtMs) return undefined
    const late = this.#asked.get(this.#last)
    if (late !== undefined) {
      this.againAtMs = this.#times.dueMs(late, this.#lastMs, readingMs)
      if (now.ms < this.againAtMs) return undefined
      this.#silent.add(late)
    }
    const peer = holders.find(holder => !this.#silent.has(holder))
    this.#last = peer === undefined ? 0 : id
    this.#lastMs = now.ms
    this.againAtMs = now.ms + (peer === undefined ? pauseMs : readingMs)
    if (peer === undefined) this.#silent.clear()
    else this.#asked.set(id, peer)
    return peer
  }

  /** True when `peer` was asked for further values with that message. Its answer came, or none will. */
  ended(id: number, peer: PeerId, isAnswered: boolean): boolean {
    if (this.#asked.get(id) !== peer) return false
    this.#asked.delete(id)
    if (!isAnswered) this.#silent.add(peer)
    if (id === this.#last) this.againAtMs = Number.NEGATIVE_INFINITY
    return true
  }
}

/** True when a reply has the sibling, with or without its value. */
export function hasEvent(reply: StoredRecord | undefined, dot: Dot): boolean {
  return reply?.siblings.some(sibling => compareDots(sibling.dot, dot) === 0) === true
}

export function standingOf({ status, hasGaps }: MessageOf<'fetched'>, isAskedAsOwner: boolean): Standing {
  if (status === 'not-owner') return isAskedAsOwner ? 'not-owner' : 'fallback'
  return hasGaps ? 'lacking' : 'whole'
}

/** True when a reply has all siblings of the merged record. */
export function hasAll(reply: StoredRecord | undefined, merged: StoredRecord): boolean {
  return reply !== undefined && merged.siblings.every(({ dot }) => covers(reply.context, dot))
}
