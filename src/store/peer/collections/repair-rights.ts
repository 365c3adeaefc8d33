/**
 * Decides which repairs a device may make (`README.md`). A move takes an entry from its *source*
 * key to its *home*. A *repair* is a background write that *forwards* an edit from the source to
 * the home, or deletes a leftover copy. A *site* is a key at which the entry may be, with its
 * siblings.
 *
 * A cluster without `authorities` has no access rules, so any device may make any. Under access
 * rules, a server judges a repair by the rights of the device that makes it, and that device must
 * not lend them to another writer. Otherwise Ben could change an approved expense: he edits it at
 * its old key, and waits for Cem's device to forward that, alone or inside an edit of Cem's.
 *
 * So a device forwards only its own writes, and what was stored *before the move*. The rules
 * accepted that while the entry was still at its source, just like an edit that the mover had seen.
 * Ben can choose a request id that looks like one of Cem's, so Cem's device asks its outbox which
 * writes are its own (`../../sync/outbox/authorship.ts`).
 *
 * Ben may write the source, so he can leave a move's tombstone there too. He cannot write the home,
 * though. A tombstone therefore counts only if the home vouches for it: a data type's value there
 * names the tombstone's request id, and with a codec, the tombstone's writer has written the home
 * too.
 */
import { writerOf, type RequestId } from '../../../dynamo/core/identifiers.ts'
import { isMoveTombstone, moveMissedBy, moveTombstone } from '../../../dynamo/core/move-traces.ts'
import { compareDots, formatDot, unknownDot } from '../../../dynamo/core/versions/dot.ts'
import { isAboutExpiry } from '../../../dynamo/core/versions/overdue.ts'
import type { Sibling, SupersededWrite } from '../../../dynamo/core/versions/record.ts'
import { isRewriteMarker } from '../../../dynamo/core/versions/rewrites.ts'
import { isSeries } from '../../../dynamo/core/versions/series.ts'
import type { SiblingInfo } from '../../api/requests.ts'
import { isProvisional } from '../../sync/outbox/provisional-actor.ts'
import type { EngineLink } from '../service/engine-link.ts'
import type { Site } from './repair.ts'

/** What a key still knows of a move away from it. */
export interface KnownMove {
  /** `undefined` once a write has superseded it. */
  readonly tombstone: Sibling | undefined
  /** The tombstone's own write, and the writes before it. */
  readonly writes: readonly SupersededWrite[]
}

/** The moves away from `site` that have one of these request ids. */
export function movesFrom({ stored }: Site<object>, ids: readonly string[]): readonly KnownMove[] {
  return stored.flatMap((sibling): readonly KnownMove[] => {
    const writes = writesOf(sibling)
    const at = writes.findIndex(({ request }) => ids.includes(request))
    if (at < 0) return []
    return [{ tombstone: at === 0 ? sibling : undefined, writes: writes.slice(at) }]
  })
}

/**
 * The moves away from `site` that may have led to `home`. A codec's value cannot name its moves, so
 * these are the moves of the devices that have written the home. Only request ids say so, and a
 * writer of the source can forge them (`docs/design/threat-model.md`).
 */
export function codecMovesFrom(site: Site<object>, home: Site<object>): readonly KnownMove[] {
  const writers = new Set(home.stored.flatMap(writesOf).map(({ request }) => writerOf(request)))
  const ids = site.stored.filter(isMoveTombstone).map(({ request }) => request)
  return movesFrom(
    site,
    ids.filter(id => writers.has(writerOf(id)))
  )
}

/** True if `edit` and the tombstone of one of these moves have superseded a common write. */
export function hasMissed(
  site: Site<object>,
  edit: SiblingInfo,
  moves: readonly KnownMove[]
): boolean {
  const stored = storedAs(site, edit)
  const tombstones = moves.flatMap(({ tombstone }) => tombstone ?? [])
  return stored !== undefined && moveMissedBy(stored, tombstones) !== undefined
}

export class RepairRights {
  readonly #engineLink: EngineLink
  /** True if there are no access rules. */
  readonly areUnlimited: boolean

  constructor(engineLink: EngineLink) {
    this.#engineLink = engineLink
    this.areUnlimited = engineLink.options.authorities.length === 0
  }

  /**
   * True if this device has made the write, under the rights by which its repair is judged. That
   * holds only for a client, because a server also writes for its users.
   */
  #isOwn({ ownDots }: Site<object>, { request, dot }: SupersededWrite): boolean {
    if (this.#engineLink.status().ticket?.role !== 'client') return false
    // A write with the placeholder `unknownDot` is known only by its request id. It stands for an
    // earlier edit in the same outbox, usually an unsent one. The write that lists it as superseded
    // contains that edit.
    const isUnsent = compareDots(dot, unknownDot) === 0
    return isUnsent ? this.#namesThisDevice(request) : ownDots.includes(formatDot(dot))
  }

  /** Only a claim, since any writer can choose such an id. */
  #namesThisDevice(id: string): boolean {
    return writerOf(id as RequestId) === this.#engineLink.replicaId
  }

  /**
   * True if this device has brought `siblings` to their key, by the move `id`. That id is a part of
   * their value, so it counts only if nobody else has written the key.
   */
  isOwnMove(site: Site<object>, siblings: readonly SiblingInfo[], id = ''): boolean {
    if (this.areUnlimited) return true
    return this.#namesThisDevice(id) && siblings.every(each => this.isOwnEdit(site, each, []))
  }

  /**
   * True if `edit` has nothing but this device's own writes, on top of what was there before one of
   * these moves. A value contains all that its writer has seen. So if Cem has edited on top of a
   * late edit of Ben's, his device must not forward the result.
   */
  isOwnEdit(site: Site<object>, edit: SiblingInfo, moves: readonly KnownMove[]): boolean {
    if (this.areUnlimited) return true
    const stored = storedAs(site, edit)
    if (stored === undefined || !this.#isOwn(site, stored)) return false
    const earlier = new Set(moves.flatMap(({ writes }) => writes.map(({ request }) => request)))
    // The latest writes come first, so the walk ends where the edit's past meets that of a move.
    for (const write of writesOf(stored)) {
      if (earlier.has(write.request)) break
      if (!this.#isOwn(site, write) && !wasStoredFirst(write, moves)) return false
    }
    return true
  }

  /** True if the server that took `edit` did not know of one of these moves yet. */
  precedes(site: Site<object>, edit: SiblingInfo, moves: readonly KnownMove[]): boolean {
    if (this.areUnlimited) return true
    const stored = storedAs(site, edit)
    if (stored === undefined) return false
    // A move is *closed* if its tombstone tells servers to refuse a client's edit that has missed
    // the move. So if such an edit is stored, the server that took it did not have the tombstone
    // yet. A server's own write, whose `writer` is known, is not checked, and proves nothing.
    const closed = moves.filter(({ tombstone }) => tombstone?.expiresAtMs === moveTombstone.closed)
    return wasStoredFirst(stored, moves) || (!edit.writer && hasMissed(site, edit, closed))
  }
}

/** True if one server has stored first `write` and then a move's tombstone, as their dots show. */
function wasStoredFirst({ dot }: SupersededWrite, moves: readonly KnownMove[]): boolean {
  return moves.some(
    ({ tombstone }) => tombstone?.dot.actor === dot.actor && tombstone.dot.counter > dot.counter
  )
}

/**
 * A sibling's write and those that it has superseded, the latest first. The list of superseded
 * writes also has markers, which are left out. A marker is recognised by its request id together
 * with its placeholder dot. The id alone would not do, because Ben could give a real write an id
 * that looks like a marker's.
 */
function writesOf(sibling: Sibling): readonly SupersededWrite[] {
  const isWrite = (each: SupersededWrite): boolean =>
    !isProvisional(each.dot) ||
    (!isAboutExpiry(each) && !isSeries(each.request) && !isRewriteMarker(each.request))
  return [sibling, ...sibling.superseded.filter(isWrite)]
}

function storedAs({ stored }: Site<object>, { dot }: SiblingInfo): Sibling | undefined {
  return stored.find(each => formatDot(each.dot) === dot)
}
