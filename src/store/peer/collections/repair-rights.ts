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
 * A server that has the move stores no further edit of the entry (`redirects.ts`).
 *
 * Ben may write the source, so he can leave a move's tombstone there too. He cannot write the home,
 * though. A tombstone therefore counts only if the home vouches for it: a data type's value there
 * names the tombstone's request id, and with a codec, the tombstone's writer has written the home
 * too.
 */
import { codecMovesIn } from '../../../dynamo/core/codec-moves.ts'
import { writerOf, type RequestId } from '../../../dynamo/core/identifiers.ts'
import { isMoveTombstone, moveMissedBy } from '../../../dynamo/core/move-traces.ts'
import { covers } from '../../../dynamo/core/versions/causal-context.ts'
import { isAboutExpiry } from '../../../dynamo/core/versions/overdue.ts'
import type { Sibling, SupersededWrite } from '../../../dynamo/core/versions/record.ts'
import { isRewriteMarker } from '../../../dynamo/core/versions/rewrites.ts'
import { isSeries } from '../../../dynamo/core/versions/series.ts'
import type { SiblingInfo } from '../../api/requests.ts'
import { isProvisional } from '../../sync/outbox/provisional-actor.ts'
import type { EngineLink } from '../service/engine-link.ts'
import type { CodecSite } from './codec-entries.ts'
import { storedAs, type Site } from './repair.ts'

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
 * these are the moves of the devices that have written the home, or a key on the way there: if Cem
 * has moved Ada's note on, the key in between vouches for her move. Only request ids say so, and a
 * writer of the source can forge them (`docs/design/threat-model.md`).
 */
export function codecMovesTo(
  home: CodecSite,
  site: CodecSite,
  sites: readonly CodecSite[]
): readonly KnownMove[] {
  const movesBetween = (from: CodecSite, to: Iterable<CodecSite>): readonly KnownMove[] => {
    const writes = [...to].flatMap(({ stored }) => stored.flatMap(writesOf))
    const writers = new Set(writes.map(({ request }) => writerOf(request)))
    // The address still names a tombstone that a write has superseded, as when the entry came back.
    const ids = [
      ...from.stored.filter(isMoveTombstone).map(({ request }) => request),
      ...codecMovesIn(from.address).map(({ tombstone }) => tombstone as RequestId)
    ]
    return movesFrom(
      from,
      ids.filter(id => writers.has(writerOf(id)))
    )
  }
  // The loop also visits the sites that it adds.
  const way = new Set([home])
  for (const later of way)
    for (const each of sites)
      if (each.path !== site.path && movesBetween(each, [later]).length > 0) way.add(each)
  return movesBetween(site, way)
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
   * True if this device has made `edit`, under the rights by which its repair is judged. That holds
   * only for a client, because a server also writes for its users.
   */
  isOwn({ ownDots, moved }: Site<object>, { dot }: SiblingInfo): boolean {
    if (this.areUnlimited) return true
    if (this.#engineLink.status().ticket?.role !== 'client') return false
    return ownDots.includes(dot) || moved.some(({ sibling }) => sibling.dot === dot)
  }

  /**
   * True if this device has made `edit`, and the key names no other writer before it. `isArrival`
   * tells the put of a move, before which the key's past does not count.
   */
  isOnlyWriter(
    site: Site<object>,
    edit: SiblingInfo,
    isArrival?: (request: string) => boolean
  ): boolean {
    if (this.areUnlimited) return true
    const stored = storedAs(site, edit)
    const isOfThisDevice = ({ request }: SupersededWrite): boolean =>
      writerOf(request) === this.#engineLink.replicaId
    if (stored === undefined || !this.isOwn(site, edit)) return false
    const writes = writesOf(stored)
    const arrival = writes.findIndex(({ request }) => isArrival?.(request))
    return writes.slice(0, arrival < 0 ? undefined : arrival + 1).every(isOfThisDevice)
  }

  /**
   * True if this device has made `edit`, on top of what was stored before one of these moves. A value
   * contains all that its writer has seen. So if Ben has put a copy back at the source after the
   * move, and Cem has edited that, Cem's device must not forward the result.
   */
  isOwnEdit(site: Site<object>, edit: SiblingInfo, moves: readonly KnownMove[]): boolean {
    if (this.areUnlimited) return true
    const stored = storedAs(site, edit)
    if (stored === undefined || !this.isOwn(site, edit)) return false
    const context = site.moved.find(each => each.stored === stored)?.context
    // This device's stored deletes, and its own writes that those have superseded.
    const ownDeletes = site.siblings
      .filter(({ value, dot }) => value === undefined && site.ownDots.includes(dot))
      .flatMap(each => storedAs(site, each) ?? [])
      .flatMap(writesOf)
      .filter(({ request }) => writerOf(request) === this.#engineLink.replicaId)
    return moves.some(move => {
      const [{ dot: moveDot }] = move.writes as readonly [SupersededWrite]
      // Whoever has not seen the move has read only from servers that did not have it yet.
      const isUnaware = context !== undefined && !covers(context, moveDot)
      // Offline, Ben has deleted the entry and put it back. His delete is stored after the move, but
      // has no value, and he has made it without having seen the move.
      const isOwnDelete = (request: string): boolean =>
        isUnaware && ownDeletes.some(each => each.request === request)
      const isEarlier = ({ request, dot }: SupersededWrite): boolean =>
        dot.actor === moveDot.actor
          ? dot.counter <= moveDot.counter || isOwnDelete(request)
          : isUnaware ||
            move.writes.some(each => each.request === request) ||
            site.stored.some(each => each.request === request && wasStoredBefore(each, move))
      // A placeholder dot stands for an unsent edit of this device, or for a marker.
      return stored.superseded.every(each => isProvisional(each.dot) || isEarlier(each))
    })
  }

  /**
   * True if this device may take a codec's `edit` to `home`. Such a home cannot vouch for its move,
   * and Ben can forge an address. So another writer's edit follows only a move of this device, along
   * the addresses that it has written itself.
   */
  mayForwardValue(
    site: CodecSite,
    edit: SiblingInfo,
    home: CodecSite,
    sites: readonly CodecSite[]
  ): boolean {
    if (this.isOwnEdit(site, edit, codecMovesTo(home, site, sites))) return true
    const own = site.siblings.filter(each => each.isMove && this.isOwn(site, each))
    const moves = movesFrom(
      site,
      own.map(({ requestId }) => requestId)
    )
    return (
      site.ownRoute?.includes(JSON.stringify(home.path)) === true &&
      this.precedes(site, edit, moves)
    )
  }

  /** True if the server that took `edit` did not know of one of these moves yet. */
  precedes(site: Site<object>, edit: SiblingInfo, moves: readonly KnownMove[]): boolean {
    if (this.areUnlimited) return true
    const stored = storedAs(site, edit)
    // A server refuses no write of another server, whose `writer` is known. So only a dot counts.
    const mayTell = ({ tombstone }: KnownMove): boolean =>
      !edit.writer || tombstone?.dot.actor === stored?.dot.actor
    return (
      stored !== undefined && moves.some(move => mayTell(move) && wasStoredBefore(stored, move))
    )
  }
}

/**
 * If one server has stored both `edit` and the move's tombstone, their dots show the order. Another
 * server would have refused an edit that has missed the move, if it had had the tombstone.
 */
function wasStoredBefore(edit: Sibling, { tombstone }: KnownMove): boolean {
  if (tombstone === undefined) return false
  return tombstone.dot.actor === edit.dot.actor
    ? tombstone.dot.counter > edit.dot.counter
    : moveMissedBy(edit, [tombstone]) !== undefined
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
