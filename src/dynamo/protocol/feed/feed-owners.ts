/**
 * Replica selection for the reader of a change feed: which owner of the list to ask first, and how
 * to get a page from it.
 *
 * `follower.ts` is the caller. A *page* is a batch of changed items, and a *cursor* names the
 * states of the list that the reader has had (`cursor.ts`). A *lease* subscribes the reader to the
 * pages that an owner pushes. A client's *gateway* is the server that it is connected to, and
 * through which it reaches the others.
 */
import { isStoreError } from '../../core/errors.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { readBytesMax } from '../../core/limits.ts'
import { isAtHand, siblingsFrom, toldWhole, withValues } from '../../core/versions/record-values.ts'
import { emptyRecord, type StoredRecord, type WholeRecord } from '../../core/versions/record.ts'
import { Machine, Timer, type Io } from '../machine/io.ts'
import type { Task } from '../machine/task.ts'
import type { FailureDetector } from '../membership/failure-detector.ts'
import { ownersInBoth } from '../membership/rings.ts'
import type { Rpc } from '../membership/rpc.ts'
import {
  reliedOnAmong,
  mayMissWrites,
  partitionOfList,
  waits,
  type Routing
} from '../partition/routing.ts'
import { fetchOf, type KeyCopy, type Message, type MessageOf } from '../wire/messages.ts'
import { unpackItems } from './page-items.ts'

/**
 * The timeout for an owner's answer. An owner scans the whole list for its hashes before its first
 * answer, and may have many readers. A retry would only add to its work, so the timeout is long,
 * and doubles each time it expires. The failure detector finds a dead owner much sooner.
 */
const answerTimeoutMs = { least: 5000, most: 60_000 } as const

/**
 * An owner's answer, with all values. It has no `state` if the owner has had none of the cursor's
 * states.
 */
export interface OwnersPage extends Omit<MessageOf<'list-page'>, 'items'> {
  readonly owner: PeerId
  readonly items: readonly { readonly key: Uint8Array; readonly record: WholeRecord }[]
  /** True for the first page of the whole list. */
  readonly isReset: boolean
}

export interface FeedOwnersDependencies {
  readonly io: Io
  readonly routing: Routing
  readonly gate: { readonly isClient: boolean }
  readonly neighbourhood: { isBehindGateway(peer: PeerId): boolean }
  readonly rpc: Rpc
  readonly detector: Pick<FailureDetector, 'isConnected' | 'missed' | 'ping' | 'times'>
}

export class FeedOwners extends Machine<FeedOwnersDependencies> {
  readonly #prefix: Uint8Array
  readonly partition: number
  #timeoutMs: number = answerTimeoutMs.least

  constructor(dependencies: FeedOwnersDependencies, prefix: Uint8Array) {
    super(dependencies)
    this.#prefix = prefix
    this.partition = partitionOfList(dependencies.routing.ring(), prefix)
  }

  /**
   * The owners that can be asked now, best first. The caller's `preferred` owner, such as the one
   * that has answered last, comes before all others. Durable owners follow, in the order in which
   * they coordinate puts, because the coordinator of a put has the write before any other owner
   * does. Among equal owners, a server prefers itself, and a client prefers its gateway. A browser
   * that may have missed writes asks itself last.
   */
  inOrder(preferred?: PeerId): readonly PeerId[] {
    return this.#ranked(preferred).filter(peer => this.#isConnected(peer))
  }

  /** How many durable owners can be asked now. */
  get connectedServers(): number {
    return this.inOrder().filter(peer => this.dependencies.routing.isDurable(peer)).length
  }

  /**
   * An owner gives a lease only to a connected reader. This opens a connection to the best owner
   * that is not in `except`, and returns that owner.
   */
  dial(except: ReadonlySet<PeerId>): PeerId | undefined {
    const owner = this.#ranked().find(peer => this.isUnconnected(peer) && !except.has(peer))
    if (owner !== undefined) this.dependencies.detector.ping(owner)
    return owner
  }

  isUnconnected(peer: PeerId): boolean {
    return this.dependencies.routing.isReachable(peer) && !this.#isConnected(peer)
  }

  /** True if `peers` includes every owner of the list, even the owners that are unreachable. */
  areAll(peers: readonly PeerId[]): boolean {
    return ownersInBoth(this.dependencies.routing.rings(), this.partition).every(owner =>
      peers.includes(owner)
    )
  }

  /**
   * True if `peer` is this peer itself, and is a browser whose replica may have missed writes
   * without noticing. For any other peer it is false.
   */
  isUnproven(peer: PeerId): boolean {
    const { routing } = this.dependencies
    return peer === routing.self && mayMissWrites(routing, this.partition)
  }

  /** True if the peer is an owner that can be asked now. */
  has(peer: PeerId): boolean {
    return this.#reachable().includes(peer) && this.#isConnected(peer)
  }

  /**
   * Asks an owner for a page. With the `task` `'resume'` the page has the changes since the cursor.
   * With `'read'` it has the items themselves, and with `'compare'` it only says whether the owner
   * is ahead of the cursor. Returns `undefined` if the owner refuses, is silent, or answers
   * nonsense.
   */
  *ask(
    owner: PeerId,
    asked: Pick<MessageOf<'follow-list'>, 'task' | 'cursor' | 'after'>
  ): Task<OwnersPage | undefined> {
    const page = yield* this.#call(
      owner,
      id => ({ type: 'follow-list', id, list: this.#prefix, ...asked }),
      'list-page'
    )
    const copies = page && itemsIn(this.#prefix, page.items)
    if (page === undefined || copies === undefined) return undefined
    // A page has the changes since the state whose hash is `page.from`. If that is none of the
    // cursor's states, the reader cannot apply them.
    const resumesFromUnknownState =
      page.state !== undefined &&
      asked.cursor.length > 0 &&
      !asked.cursor.some(({ sum }) => sum === page.from)
    if (resumesFromUnknownState) return undefined
    const items: OwnersPage['items'][number][] = []
    for (const { key, record } of copies) {
      const whole = yield* this.#withValues(owner, key, record)
      if (whole === undefined) return undefined
      items.push({ key, record: whole })
    }
    return { ...page, owner, items, isReset: asked.task === 'read' && asked.after === undefined }
  }

  /**
   * Gets the values that did not fit into the page. If the item changes meanwhile, its newer record
   * is taken.
   */
  *#withValues(
    owner: PeerId,
    key: Uint8Array,
    received: StoredRecord
  ): Task<WholeRecord | undefined> {
    for (let record = received; ;) {
      // `from` is the dot of the first sibling whose value is still missing.
      const from = siblingsFrom(record, undefined, readBytesMax).find(
        sibling => !isAtHand(sibling)
      )?.dot
      if (from === undefined) return toldWhole(record)
      const reply = yield* this.#call(owner, id => ({ ...fetchOf(id, key), from }), 'fetched')
      // An owner with `hasGaps` has not received all copies of the partition yet.
      if (reply === undefined || reply.hasGaps) return undefined
      record = withValues(reply.record ?? emptyRecord, record.siblings)
      // An owner that does not send even the value that was asked for would be asked for ever.
      const isLeftOut = record.siblings.some(
        ({ dot, value }) =>
          dot.actor === from.actor && dot.counter === from.counter && !(value instanceof Uint8Array)
      )
      if (isLeftOut) return undefined
    }
  }

  /**
   * Sends one request. The failure detector hears of a late reply after the usual wait, while the
   * request itself waits for the much longer `#timeoutMs`.
   */
  *#call<Type extends 'list-page' | 'fetched'>(
    owner: PeerId,
    request: (id: number) => Message,
    replyType: Type
  ): Task<MessageOf<Type> | undefined> {
    // The owner may have gone since it was chosen.
    if (!this.has(owner)) return undefined
    const sentAtMs = this.nowMs
    const overdue = new Timer(this.io, () => this.dependencies.detector.missed(owner, sentAtMs))
    overdue.at(this.dependencies.detector.times.dueMs(owner, sentAtMs, waits.replyMs))
    const reply = yield* this.dependencies.rpc.call(owner, request, replyType, this.#timeoutMs)
    overdue.stop()
    const isSilent = reply === 'silent' && this.has(owner)
    if (isSilent) this.dependencies.detector.missed(owner, this.nowMs)
    const nextTimeoutMs = isSilent ? this.#timeoutMs * 2 : this.#timeoutMs / 2
    this.#timeoutMs = Math.min(Math.max(nextTimeoutMs, answerTimeoutMs.least), answerTimeoutMs.most)
    if (typeof reply === 'string') return undefined
    return (reply as MessageOf<'list-page' | 'fetched'>).status === 'ok' ? reply : undefined
  }

  #ranked(preferred?: PeerId): readonly PeerId[] {
    const { routing, gate, neighbourhood } = this.dependencies
    const isFar = (peer: PeerId): boolean =>
      gate.isClient ? neighbourhood.isBehindGateway(peer) : peer !== routing.self
    // The lowest rank is best. Each drawback weighs more than all the following ones together.
    const rank = (peer: PeerId): number => {
      if (peer === preferred) return 0
      return (
        1 +
        8 * Number(this.isUnproven(peer)) +
        4 * Number(routing.isJoining(peer)) +
        2 * Number(!routing.isDurable(peer)) +
        Number(isFar(peer))
      )
    }
    return this.#reachable().sort((a, b) => rank(a) - rank(b))
  }

  #reachable(): PeerId[] {
    const { routing } = this.dependencies
    const owners = reliedOnAmong(routing, ownersInBoth(routing.rings(), this.partition))
    return owners.filter(peer => routing.isReachable(peer))
  }

  #isConnected(peer: PeerId): boolean {
    return peer === this.dependencies.routing.self || this.dependencies.detector.isConnected(peer)
  }
}

/** Unpacks the items of a page, or returns `undefined` if the bytes are malformed. */
export function itemsIn(prefix: Uint8Array, packed: Uint8Array): readonly KeyCopy[] | undefined {
  try {
    return unpackItems(prefix, packed)
  } catch (error) {
    if (!isStoreError(error)) throw error
    return undefined
  }
}
