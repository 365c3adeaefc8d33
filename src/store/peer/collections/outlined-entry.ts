/**
 * Reads and edits an entry of a data type on behalf of a client that keeps no CRDT state, such as
 * an HTTP client. With each read, the client gets an *outline*: the entry's CRDT state, its
 * *store*, with a short hash in place of each register's value (`crdt/outline.ts`). The client
 * sends the outline back with its new value. This file rebuilds the state that the client has read,
 * and makes the edit to that state. The result is merged like the edit of a device that was
 * offline.
 *
 * It needs only public calls: it opens the entry's list with a codec that hands over the decrypted
 * siblings themselves as the entry's value.
 */
import { toBase64Url } from '../../../dynamo/core/bytes/bytes.ts'
import { sha256 } from '../../../dynamo/core/bytes/hash.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import { isFullyReplicated } from '../../../dynamo/core/ring/full-replication.ts'
import type {
  Codec,
  Collection,
  CollectionOptions,
  DataTypeCollectionOptions
} from '../../api/collections.ts'
import type { Peer } from '../../api/peer.ts'
import type { PutResult, SiblingInfo, UpdateOptions } from '../../api/requests.ts'
import { Actors } from '../../crdt/actors.ts'
import {
  emptyNode,
  encodeStore,
  isSameJson,
  storeOf,
  textOfStore,
  type DotStore
} from '../../crdt/dot-store.ts'
import { dryRunEdit } from '../../crdt/edit.ts'
import { filledOutline, outlineOf } from '../../crdt/outline.ts'
import { realEnvironment } from '../../support/environment.ts'
import { siblingOf } from '../../api/unstored-sibling.ts'
import { hasValue } from '../mirror/edits.ts'
import { dataTypeFormat, isEncrypted, plain, type Format } from './formats.ts'
import { jsonCopy } from './json-codec.ts'

type Options = DataTypeCollectionOptions<unknown>
type Siblings = readonly SiblingInfo[]

/**
 * If an outline would be longer than this, the client gets a digest of the store instead, which
 * begins with `digestMark`. No state can be rebuilt from a digest, so it serves only while the
 * entry is unchanged.
 */
const outlineLengthMax = 5500
const digestMark = '#'
/** The outline of an entry that was not there. A put with it is a creation, beside any other. */
const absentMark = '-'
const actorsOfPeers = new WeakMap<Peer, Actors>()

export class OutlinedEntry {
  readonly #id: string
  readonly #options: Options
  readonly #format: Format<unknown>
  readonly #states: Collection<Siblings>

  /** `open` opens the entry's list with other options. */
  constructor(
    options: Options,
    open: (options: CollectionOptions<Siblings>) => Collection<Siblings>,
    id: string
  ) {
    const { of, check } = options
    const format = dataTypeFormat(options)
    // The result of `decode` is not used, because `merge` below returns the siblings themselves.
    const codec: Codec<Siblings> = {
      decode: () => [],
      encode: siblings => format.merge(siblings) as Uint8Array
    }
    this.#id = id
    this.#options = options
    this.#format = format
    this.#states = open({
      codec: isEncrypted(of) ? { ...of, inner: codec } : codec,
      merge: (_values, siblings) => siblings,
      checkMerge: false,
      check
    })
  }

  /** The outline of these stored siblings, all of which can be read. */
  outline(stored: Siblings): string {
    const siblings = this.#states.decode(this.#id, stored).value
    return siblings === undefined ? absentMark : this.#outlineOf(siblings)
  }

  /**
   * Writes the value `given` as an edit of the state that `outline` describes. Calls with the same
   * `request` name count once. Resolves with the outline of the edited state, for the client's next
   * put. That outline lacks what others have written meanwhile, since the client has not seen it.
   * `justRead` are the key's siblings with its tombstones, which an update's function does not get.
   * `onRead` gets the stored values before the edit, and may throw to end the call.
   *
   * @throws `ERR_CONFLICT` if the state that the client has read cannot be rebuilt, or has been moved
   */
  async put(
    outline: string,
    given: unknown,
    request: string,
    justRead: Siblings,
    options: UpdateOptions,
    onRead?: (stored: Siblings) => void
  ): Promise<PutResult & { readonly outline: string }> {
    const { list } = this.#states
    const peer = this.#states.peer as Peer
    const format = this.#format
    const value = jsonCopy(given)
    const name = plain(this.#options.of).needsDots ? request : undefined
    // Only a creation states every field. Any other write is an update of what differs from `base`.
    const isPut = outline === absentMark
    const edited = (base: Siblings, actors: Actors): SiblingInfo =>
      siblingOf(format.write(base, value, actors.writer([list, this.#id], Date.now(), isPut, name)))
    // The first attempt of a retry is stored, but the state that it produced was not kept apart from
    // the writes of others. The stored state can stand in for it if it reads as the client's value
    // and has no conflicts. Otherwise the client gets an outline that fits no state, and must read
    // again before its next put.
    const knownAfterRetry = (stored: Siblings = []): Siblings => {
      const read = format.read(stored)
      return read.conflicts === undefined && isSameJson(read.value, value) ? stored : []
    }
    const moves = justRead.filter(({ isMove }) => isMove)
    // The state that the client knows after this put. The store answers a retry that it knows by its
    // request id without calling `change`.
    let known: Siblings | undefined
    const change = (stored: Siblings = []): Siblings => {
      onRead?.(stored)
      if (format.contains(stored, request)) {
        known = knownAfterRetry(stored)
        return [...stored, ...moves]
      }
      // The client may have read an edit that has missed a move. A merge with the move's tombstone
      // notes that in the value, so that the edit still follows its entry.
      if (stored.length > 0 && outline === this.#outlineOf(stored)) {
        known = [edited(stored, sharedActorsOf(peer))]
        return [...known, ...moves]
      }
      // Ada has moved the entry since Ben's read. If the server took his edit after it, it would lend
      // him its rights at the new place. A value that has gone just now may have been moved too.
      if (!isPut && moves.length > 0) throw outdated('has been moved since it was read')
      if (!isPut && stored.length === 0 && hasValue(justRead)) throw outdated('has just gone')
      // The entry has changed since the client's read, so the edit gets a new actor. An earlier
      // actor of this peer may still look usable in the old state, although the stored entry has
      // *retired* it, which means folded its counts into a sum. The merge would drop that actor's
      // edit.
      known = [edited(isPut ? [] : [this.#baseOf(outline, stored, value)], newActors(peer))]
      return [...stored, ...known]
    }
    const result = await this.#states.update(this.#id, change, options)
    known ??= knownAfterRetry(this.#states.decode(this.#id, justRead).value)
    return { ...result, outline: this.#outlineOf(known) }
  }

  /** Throws `ERR_CONFLICT` unless these stored siblings are the outlined state. */
  mustBeUnchanged(outline: string, stored: Siblings): void {
    if (outline !== this.outline(stored)) throw outdated('has changed since it was read')
  }

  /** If the siblings have no value, the result is `digestMark` alone, with which a put fails. */
  #outlineOf(siblings: Siblings): string {
    const store = this.#format.store?.(siblings)
    if (store === undefined) return digestMark
    const text = textOfStore(outlineOf(store))
    return text.length > outlineLengthMax ? digestOf(store) : text
  }

  /** Rebuilds the state that the client has read from its outline `text`, as a sibling. */
  #baseOf(text: string, stored: Siblings, value: unknown): SiblingInfo {
    if (text.startsWith(digestMark)) throw outdated('has changed, and this context cannot say how')
    const { of, version = 1 } = this.#options
    const outline = storeOf(text)
    const current = this.#format.store?.(stored)
    if (outline.version !== (current?.version ?? Math.max(version, outline.version)))
      throw outdated('has another version than when it was read')
    const sent = plain(of).write(emptyNode, value, dryRunEdit)
    return siblingOf(encodeStore(filledOutline(outline, current?.root ?? emptyNode, sent)))
  }
}

function newActors(peer: Peer): Actors {
  // The peer's outbox may hold a write that the owners have refused, and whose actor must not be
  // retired before a retry. That cannot be seen from here, so `hasRefused` assumes that it does.
  const device = { peerId: peer.peerId, hasRefused: true }
  const retiresLate = isFullyReplicated(peer.ring())
  return new Actors(device, { bytes: realEnvironment.randomBytes }, { retiresLate })
}

function sharedActorsOf(peer: Peer): Actors {
  const actors = actorsOfPeers.get(peer) ?? newActors(peer)
  actorsOfPeers.set(peer, actors)
  return actors
}

const digestOf = (store: DotStore): string => digestMark + toBase64Url(sha256(encodeStore(store)))

function outdated(why: string): StoreError {
  return new StoreError('ERR_CONFLICT', `The entry ${why}. Nothing was written. Read it again.`)
}
