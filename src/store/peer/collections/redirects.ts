/**
 * Plans the *redirect* of a write that a server has refused because its entry has moved
 * (`README.md`, "Under access rules"). Ben edits an expense offline, while Ada moves it to "March".
 * His write stays in his outbox (`../../sync/outbox/moved-writes.ts`), and his device makes it again
 * at the entry's *home*, as an ordinary write under his own rights.
 *
 * If Ben has moved the expense to "April" instead, the refused write is the tombstone of his move.
 * His device then finishes that move as if he had made it from "March". It does the same if his move
 * has only missed an edit of Ada's.
 *
 * `reunion.ts` reads the *sites*, the keys at which the entry may be, and writes what this file
 * plans. A *replica* is the entry's state at one site. The refused write leaves the outbox last, and
 * each step may be repeated, so a tab may close at any point. This file is for data types, and
 * `codec-redirects.ts` for codecs.
 */
import { isMoveTombstone } from '../../../dynamo/core/move-traces.ts'
import { movedReasons } from '../../../dynamo/core/move-refusals.ts'
import type { Sibling } from '../../../dynamo/core/versions/record.ts'
import type { SiblingInfo } from '../../api/requests.ts'
import { withMissedMove } from '../../crdt/arrivals.ts'
import { byArrival, lineageOf } from '../../crdt/lineage.ts'
import type { MovedWrite, RedirectResult } from '../../sync/outbox/moved-writes.ts'
import type { BatchDependencies } from './batch.ts'
import {
  carried,
  contains,
  DataTypeRepairs,
  hasRoomFor,
  isCopyOf,
  isRivalOf,
  mayUndoRedaction,
  mergedInto,
  movesTo,
  type Replica,
  type TypedSite
} from './data-type-repairs.ts'
import { RepairRights } from './repair-rights.ts'
import { unlessRefused, type Repair } from './repair.ts'

export interface Redirect {
  /** What to write first. */
  readonly repair: Repair
  /** What becomes of the refused write then. Without one, the next search decides. */
  readonly result?: RedirectResult
  /** True if the plan rests on not having found the entry, which a move during the search explains too. */
  readonly foundNoHome?: true
}

/** The plans for the sites of one kind, data types or codecs. */
export interface Redirects<Site> {
  /**
   * Throws if the collection's check does not let this user make the write. The result is
   * `undefined` while the home vouches for no move from `site`, whose tombstone may yet arrive.
   */
  of(site: Site, write: MovedWrite): Redirect | undefined
  /** The tombstones at `source` whose moves have led to no copy here. */
  unknownMovesFrom(source: Site, write: MovedWrite): readonly Sibling[]
  /** True if the addresses lead only along the way of this device's move `id`. */
  hasOnlyOwnAddresses(source: Site, id: string): boolean
  /**
   * Takes back this device's move `id`, which cannot be finished. Its copy becomes a refused edit at
   * the source. A copy that somebody else has edited last stays.
   */
  takeBack(source: Site, id: string): Redirect
}

export const cannotFollow = { repair: [], result: { reason: movedReasons.final } } as const
export const arrived: Redirect = { repair: [], result: 'arrived' }
export const resend: Redirect = { repair: [], result: 'resend' }

const latestOf = (replicas: readonly Replica[]): Replica | undefined =>
  replicas.toSorted((a, b) => byArrival(a.store, b.store)).at(-1)

export class DataTypeRedirects implements Redirects<TypedSite> {
  readonly #sites: readonly TypedSite[]
  readonly #repairs: DataTypeRepairs
  readonly #rights: RepairRights

  constructor(dependencies: BatchDependencies, sites: readonly TypedSite[]) {
    this.#sites = sites
    this.#repairs = new DataTypeRepairs(dependencies, sites)
    this.#rights = new RepairRights(dependencies.engineLink)
  }

  of(site: TypedSite, { sibling }: MovedWrite): Redirect | undefined {
    const store = site.format.store?.([sibling])
    if (store !== undefined) return this.#ofEdit({ site, siblings: [sibling], store }, sibling)
    return sibling.isMove ? this.#ofMove(site, sibling.requestId) : resend
  }

  #ofEdit(edit: Replica, sibling: SiblingInfo): Redirect | undefined {
    const { site } = edit
    const copies = this.#repairs.replicas.filter(each => isCopyOf(each, edit))
    const here = copies.find(each => each.site === site)
    const home = latestOf(copies)
    if (home === undefined || home === here) return this.#stay(edit, here)
    const moves = movesTo(home, site)
    const hasEdit = (copy: Replica): boolean =>
      contains(copy, edit) && this.#repairs.keepsExpiry(copy, edit.siblings)
    // A later move of this device may have taken the edit along.
    if (copies.some(each => each !== here && !isRivalOf(edit, each) && hasEdit(each)))
      return arrived
    // The write is the put of a move of this device, to a key that the entry has left before.
    if (isRivalOf(edit, home)) return this.#stay(edit, here)
    if (!hasRoomFor(home, edit)) return cannotFollow
    if (hasEdit(home)) return arrived
    if (moves.length === 0) return undefined
    if (!home.site.mayWrite || !this.#rights.isOwnEdit(site, sibling, moves)) return cannotFollow
    const merged = mergedInto(home, site, edit.siblings)
    const write = this.#repairs.put(home.site, home.siblings, merged, edit.siblings)
    return { repair: [{ ...write, keepsMoveTombstone: true }], result: 'arrived' }
  }

  /**
   * The entry belongs at the write's own key, as when the moved entry has been deleted: an edit wins
   * over a delete. The write is made again, now in knowledge of the tombstones. A server would refuse
   * it for superseding a late edit, so such an edit stays beside it.
   */
  #stay({ site, siblings, store }: Replica, here: Replica | undefined): Redirect {
    const replaces = site.siblings.some(({ isMove }) => isMove) ? [] : (here?.siblings ?? [])
    const merged = withMissedMove(here ? mergedInto(here, site, siblings) : store, undefined)
    const repair = [this.#repairs.put(site, replaces, merged, siblings)]
    return { repair, result: 'arrived', foundNoHome: true }
  }

  /**
   * Joins the copy that this device's move `id` has made with what that move has missed: an edit at
   * the source, or the copy of another move. The first of these that this user may do is done:
   *
   * 1. The other copy moves onto the own one.
   * 2. The own copy moves onto the other, if nobody else has edited it.
   * 3. The own copy goes, and `peer.refused()` lists its value.
   */
  #ofMove(source: TypedSite, id: string): Redirect {
    const own = this.#copyOfMove(id)
    if (own === undefined) return resend
    // A planted address may lead to any copy. So the other one must have left a key of the own one.
    const ownSites = this.#sitesOf(own, source)
    // A refused tombstone has deleted nothing yet, so the value that its move took along may still be
    // at the source. A server also refuses a move that has missed only another entry of that id.
    // Moving that value again would be refused again, and push the real moves out of the lineage.
    const takenAlong = source.moved.flatMap(({ sibling, stored }) =>
      sibling.isMove ? stored.superseded.map(({ request }): string => request) : []
    )
    const isOther = (each: Replica): boolean =>
      each.site !== own.site &&
      isCopyOf(each, own) &&
      (each.site === source
        ? each.siblings.some(({ requestId }) => !takenAlong.includes(requestId))
        : isRivalOf(each, own) && ownSites.some(site => movesTo(each, site).length > 0))
    const other = latestOf(this.#repairs.replicas.filter(isOther))
    // If the entry is back at its source, there is nothing left to delete.
    if (other === undefined)
      return { ...(own.site === source ? arrived : resend), foundNoHome: true }
    const mayFold =
      contains(other, own) || own.siblings.every(each => this.#rights.isOnlyWriter(own.site, each))
    const repair = this.#moveOnto(other, own) ?? (mayFold ? this.#moveOnto(own, other) : undefined)
    return repair === undefined ? this.takeBack(source, id) : { repair }
  }

  /** The keys at which `own` is or has been. */
  #sitesOf(own: Replica, source: TypedSite): readonly TypedSite[] {
    return this.#sites.filter(
      site => site === source || site === own.site || movesTo(own, site).length > 0
    )
  }

  hasOnlyOwnAddresses(source: TypedSite, id: string): boolean {
    const own = this.#copyOfMove(id)
    return own !== undefined && this.#sitesOf(own, source).length === this.#sites.length
  }

  #copyOfMove(id: string): Replica | undefined {
    return latestOf(
      this.#repairs.replicas.filter(({ store }) => lineageOf(store).moves.includes(id))
    )
  }

  unknownMovesFrom(source: TypedSite): readonly Sibling[] {
    const known = this.#repairs.replicas.flatMap(({ store }) => lineageOf(store).moves)
    return source.stored.filter(each => isMoveTombstone(each) && !known.includes(each.request))
  }

  #moveOnto(moved: Replica, target: Replica): Repair | undefined {
    if (!moved.site.mayWrite || !target.site.mayWrite || !hasRoomFor(target, moved))
      return undefined
    if (mayUndoRedaction(moved.site, target) && !contains(target, moved)) return undefined
    return unlessRefused(() => {
      moved.site.format.check?.(moved.siblings)
      const merged = withMissedMove(mergedInto(target, moved.site, moved.siblings), undefined)
      // A server refuses a write that supersedes a late edit. The new value contains its sibling.
      const replaces = target.site.siblings.some(({ isMove }) => isMove) ? [] : target.siblings
      return this.#repairs.arrive(moved, target.site, replaces, merged)
    })
  }

  takeBack(source: TypedSite, id: string): Redirect {
    const own = this.#copyOfMove(id)
    const plan = ({ site, siblings }: Replica): Redirect | undefined => {
      if (!siblings.every(each => this.#rights.isOwn(site, each))) return undefined
      site.format.check?.(siblings)
      const { value } = this.#repairs.put(source, [], carried(site, siblings, source), siblings)
      return { repair: [{ site, replaces: siblings }], result: { ...cannotFollow.result, value } }
    }
    return (own && unlessRefused(() => plan(own))) ?? cannotFollow
  }
}
