/**
 * Plans the repairs that make a moved entry of a data type one again (`README.md`). Ada moves an
 * entry, while Ben edits it offline under its old key. His edit wins over her delete, so the entry
 * is under both keys.
 *
 * `reunion.ts` reads the *sites*, the keys at which the entry may be, and writes what this file
 * plans. Here, a *replica* is the entry's state at one site, and not a peer's copy. The entry's
 * *home* is its replica with the latest move, and any other is a *stray*. There are four repairs:
 *
 * - A stray is merged into its home.
 * - A stray that its home contains is deleted.
 * - If a stray has an edit of a field that the home's type lacks, the entry moves back to that
 *   stray.
 * - An entry that has moved onto another entry's id moves back to its source.
 *
 * A repair supersedes only the siblings that it has read. It deletes a stray only once the owners
 * have a home that contains it. All devices order the moves alike, so two of them never delete two
 * replicas in favour of each other. So any number of devices may repair at once, and stop after any
 * write.
 */
import type { EntryPath } from '../../../dynamo/core/move-traces.ts'
import { keptExpiryMs } from '../../../dynamo/core/versions/overdue.ts'
import type { DataTypeCollectionOptions } from '../../api/collections.ts'
import type { SiblingInfo } from '../../api/requests.ts'
import { arrivalOf, missedMoveMsOf, withMissedMove } from '../../crdt/arrivals.ts'
import { byArrival, lineageOf, withArrival } from '../../crdt/lineage.ts'
import { ancestorsOf, areOneEntry } from '../../crdt/common-history.ts'
import { mayHaveForgotten } from '../../crdt/lineage.ts'
import { encodeStore, type DotStore } from '../../crdt/dot-store.ts'
import { leftOutVersions, withFieldsOf } from '../../crdt/left-out-fields.ts'
import { haveSameContent } from '../../crdt/moved-store.ts'
import { collectionOf } from '../../crdt/moves.ts'
import { mergeWithOriginals } from '../../crdt/originals.ts'
import type { BatchDependencies } from './batch.ts'
import { entryKey } from './collection-reads.ts'
import { dataTypeFormat, plain } from './formats.ts'
import { storeFor } from './moved-value.ts'
import { hasMissed, movesFrom, RepairRights, type KnownMove } from './repair-rights.ts'
import {
  bringsNaming,
  joinedExpiryMs,
  unlessRefused,
  type Repair,
  type RepairWrite,
  type Site
} from './repair.ts'

type Siblings = readonly SiblingInfo[]
export type TypedSite = Site<DataTypeCollectionOptions<unknown>>

/** Those siblings of a key that are one entry, and their merged CRDT state. */
export interface Replica {
  readonly site: TypedSite
  readonly siblings: Siblings
  readonly store: DotStore
}

/** The keys from which the entries at this site have come, as far as they name them. */
export function sourcesOf(site: TypedSite): readonly EntryPath[] {
  return replicasAt(site).flatMap(({ store }) => {
    const from = arrivalOf(store)?.from
    return from === undefined ? [] : [from]
  })
}

export class DataTypeRepairs {
  readonly #dependencies: BatchDependencies
  readonly #rights: RepairRights
  readonly #sites: readonly TypedSite[]
  readonly replicas: readonly Replica[]

  constructor(dependencies: BatchDependencies, sites: readonly TypedSite[]) {
    this.#dependencies = dependencies
    this.#rights = new RepairRights(dependencies.engineLink)
    this.#sites = sites
    this.replicas = sites.flatMap(replicasAt)
  }

  /** The next repair that these keys need, if any. */
  next(): Repair | undefined {
    const planners = [
      (replica: Replica) => this.#joinHome(replica),
      (replica: Replica) => this.#leaveTakenId(replica)
    ]
    for (const plan of planners)
      for (const replica of this.replicas) {
        const repair = unlessRefused(() => plan(replica))
        if (repair !== undefined) return repair
      }
    return undefined
  }

  #joinHome(stray: Replica): Repair | undefined {
    const { site, siblings } = stray
    const home = this.replicas
      .filter(each => isCopyOf(each, stray))
      .reduce((best, each) => (byArrival(each.store, best.store) > 0 ? each : best), stray)
    if (home.site === site || !mayHaveMissedMove(stray)) return undefined
    if (!hasRoomFor(home, stray)) return this.#moveBack(home, stray)
    const mergedWith = (part: Siblings): DotStore => mergedInto(home, site, part)
    // A sibling of the stray is `contained` if merging it would not change the home. The other
    // siblings are first merged into the home, as far as they may be forwarded. Only when none is
    // left to forward are the contained ones deleted.
    const contained = siblings.filter(
      each => haveSameContent(mergedWith([each]), home.store) && this.keepsExpiry(home, [each])
    )
    const edits = siblings.filter(
      each => !contained.includes(each) && this.#mayForward(each, site, home)
    )
    if (edits.length > 0 && home.site.mayWrite) {
      // The home may itself have missed a further move. Readers notice that by the move's tombstone
      // at the home's key, so this write leaves that tombstone in place.
      const write = this.put(home.site, home.siblings, mergedWith(edits), edits)
      return [{ ...write, keepsMoveTombstone: true }]
    }
    if (contained.length === 0 || !this.#mayDelete(stray, home)) return undefined
    site.format.check?.(contained)
    return [{ site, replaces: contained, movesTo: home.site.path }]
  }

  /**
   * True if this device may merge the stray's `edit` into the home. Under access rules
   * (`repair-rights.ts`), it may forward its own edits. It may forward another writer's edit only
   * if that was stored before the move, and only if it cannot undo a redaction.
   */
  #mayForward(edit: SiblingInfo, site: TypedSite, home: Replica): boolean {
    const rights = this.#rights
    if (rights.areUnlimited) return true
    const moves = movesTo(home, site)
    if (moves.length === 0) return false
    return (
      rights.isOwnEdit(site, edit, moves) ||
      (!mayUndoRedaction(site, home) && rights.precedes(site, edit, moves))
    )
  }

  /**
   * Anybody may finish a move that has deleted the entry at the stray's key. But say that Ada has
   * moved a bill to "approved", and Ben has moved it elsewhere later. His move counts only if he may
   * delete there, so his own device must do that (`redirects.ts`).
   */
  #mayDelete(stray: Replica, home: Replica): boolean {
    const isLeftover = !isRivalOf(stray, home) && movesTo(home, stray.site).length > 0
    return stray.site.mayWrite && (isLeftover || this.#rights.areUnlimited)
  }

  /**
   * Ada has archived an expense without its amount, and Ben has corrected just that. His edit wins
   * over her move, as it would over a delete. So the entry moves back, with her edits.
   */
  #moveBack(home: Replica, stray: Replica): Repair | undefined {
    const moves = movesTo(home, stray.site)
    const mayUndoMove = (edit: SiblingInfo): boolean =>
      this.#rights.precedes(stray.site, edit, moves)
    if (!hasRoomFor(stray, home) || !stray.siblings.every(mayUndoMove)) return undefined
    if (!this.#mayMove(home, stray.site)) return undefined
    const merged = withMissedMove(mergedInto(stray, home.site, home.siblings), undefined)
    // A server refuses a write that supersedes a late edit. So the stray stays as a sibling, which
    // the new value contains.
    return this.arrive(home, stray.site, this.#rights.areUnlimited ? stray.siblings : [], merged)
  }

  /**
   * Offline, Ada has moved Cara's bill to table 7, where Dan has sat down meanwhile. Online, that
   * move would have failed, so the bill goes back. Of two that have moved there, the earlier stays.
   */
  #leaveTakenId(moved: Replica): Repair | undefined {
    const { site, siblings, store } = moved
    const isTaken = this.replicas.some(
      each => each.site === site && byArrival(each.store, store) < 0
    )
    const from = JSON.stringify(arrivalOf(store)?.from)
    const source = this.#sites.find(({ path }) => JSON.stringify(path) === from)
    if (!isTaken || source === undefined) return undefined
    const isSourceFree = source.siblings.every(({ value }) => value === undefined)
    const returned = carried(site, siblings, source)
    if (!isSourceFree || !haveSameContent(returned, store) || !this.#mayMove(moved, source))
      return undefined
    return this.arrive(moved, source, [], returned)
  }

  /**
   * True if this device may write both keys, and may forward all the replica's siblings. Throws if
   * the collection's check does not let this user delete the replica.
   */
  #mayMove({ site, siblings }: Replica, to: TypedSite): boolean {
    site.format.check?.(siblings)
    const mayForwardAll = siblings.every(each => this.#rights.isOnlyWriter(site, each))
    return site.mayWrite && to.mayWrite && mayForwardAll
  }

  /**
   * Writes `store` as a new move, and deletes `moved`, in one batch whose delete waits for its put.
   * The lineage names that delete, so that late edits follow.
   */
  arrive(moved: Replica, to: TypedSite, replaces: Siblings, store: DotStore): Repair {
    const [from, wallMs] = [moved.site.path, this.#dependencies.editor.nowMs]
    // In another collection, an entry names its source only if it has kept its id (`moved-value.ts`).
    const namesSource = collectionOf(moved.site) === collectionOf(to) || from[1] === to.path[1]
    const putAfter = (id: string): RepairWrite => {
      const arrived = withArrival(store, { from, to: to.path, namesSource, wallMs, id })
      return this.put(to, replaces, arrived, moved.siblings)
    }
    return [
      { site: moved.site, replaces: moved.siblings, movesTo: to.path },
      // The first call only lets the collection's check refuse the repair while it is planned.
      { ...putAfter(''), valueAfterMove: moveId => putAfter(moveId).value }
    ]
  }

  /** False if one of these edits has named an expiry that the home still lacks. */
  keepsExpiry(home: Replica, edits: Siblings): boolean {
    if (bringsNaming(this.#sites, edits, home.siblings)) return false
    return joinedExpiryMs(this.#sites, [...home.siblings, ...edits]) === keptExpiryMs(home.siblings)
  }

  /** Encrypts and checks `store`, which has the values of `replaces` and of `brought`. */
  put(site: TypedSite, replaces: Siblings, store: DotStore, brought: Siblings): RepairWrite {
    const { collections, editor } = this.#dependencies
    const { list, options, path } = site
    const expiresAtMs = joinedExpiryMs(this.#sites, [...replaces, ...brought])
    const inner = { ...dataTypeFormat(options), write: () => encodeStore(store) }
    const format = collections.formats(list, options, () => inner)(path[1], expiresAtMs || Infinity)
    const value = format.write(replaces, undefined, editor.writer(entryKey(...path), false))
    const namesExpiry = bringsNaming(this.#sites, brought, replaces)
    return { site, replaces, value, expiresAtMs, namesExpiry }
  }
}

/** Groups a key's siblings by entry. A key with a sibling that cannot be read has no replicas. */
function replicasAt(site: TypedSite): readonly Replica[] {
  const grouped = (): readonly Replica[] => {
    let replicas: Replica[] = []
    for (const sibling of site.siblings) {
      const store = site.format.store?.([sibling])
      if (store === undefined) continue
      const related = replicas.filter(each => areOneEntry([each.store, store]))
      const siblings = [...related.flatMap(each => each.siblings), sibling]
      replicas = replicas.filter(each => !related.includes(each))
      replicas.push({ site, siblings, store: site.format.store?.(siblings) ?? store })
    }
    return replicas
  }
  return unlessRefused(grouped) ?? []
}

/** True if an edit from `site` might bring back what a move to `home`'s collection has removed. */
export function mayUndoRedaction(site: TypedSite, home: Replica): boolean {
  return collectionOf(site) !== collectionOf(home.site) && lineageOf(home.store).mayHaveRedacted
}

/** True if `stray` was put at its key by a move that is not on the way to `home`. */
export function isRivalOf(stray: Replica, home: Replica): boolean {
  const [lastMove] = lineageOf(stray.store).moves
  return lastMove !== undefined && !lineageOf(home.store).moves.includes(lastMove)
}

/** True if `whole` has each edit of `part`. */
export function contains(whole: Replica, part: Replica): boolean {
  const merged = mergedInto(whole, part.site, part.siblings)
  return hasRoomFor(whole, part) && haveSameContent(merged, whole.store)
}

/** The moves by which the entry has left `site`, on its way to `home`. */
export function movesTo(home: Replica, site: TypedSite): readonly KnownMove[] {
  return movesFrom(site, lineageOf(home.store).moves)
}

/**
 * True if `copy` is the same entry as `moved`. Their states usually show a common write. But a
 * register's *stamp* remembers only the last few *runs*, each a series of writes by one page
 * (`crdt/stamps.ts`). So if Ada renames the entry in five visits, her state may have no run in
 * common with Ben's copy. If she did that after her move, the entry's *lineage*, which each move
 * records, still names a run that his copy has. If she did it before her move, the move's tombstone
 * names a write that he had read.
 */
export function isCopyOf(moved: Replica, copy: Replica): boolean {
  if (areOneEntry([copy.store, moved.store])) return true
  const { runs } = lineageOf(moved.store)
  if (ancestorsOf(copy.store).some(run => runs.includes(run))) return true
  // The common write may also be the delete of an earlier entry of that id. So it counts only where
  // the stamps cannot tell.
  const moves = movesTo(moved, copy.site)
  return (
    [moved.store, copy.store].some(mayHaveForgotten) &&
    copy.siblings.every(each => hasMissed(copy.site, each, moves))
  )
}

/**
 * True if the replica shows a sign of a move: its state records a move or a missed one, or its key
 * has further siblings, such as a move's tombstone.
 *
 * A common history with the home is not enough. Cara's booking moves away from table 7, and Dan
 * books that table. A late edit of hers arrives there, and the next edit merges it with his
 * booking. Dan's booking then shares history with Cara's, but must not be sent after it.
 */
function mayHaveMissedMove({ site, siblings, store }: Replica): boolean {
  const hasTrace = (missedMoveMsOf(store) ?? arrivalOf(store)) !== undefined
  return hasTrace || site.siblings.length > siblings.length
}

/** These siblings as an entry of the list `to`. */
export function carried(from: TypedSite, siblings: Siblings, to: TypedSite): DotStore {
  return storeFor(withMissedMove(from.format.store?.(siblings) as DotStore, undefined), from, to)
}

/** The state of `target` with these siblings of the key `from` merged into it. */
export function mergedInto(target: Replica, from: TypedSite, siblings: Siblings): DotStore {
  const brought = carried(from, siblings, target.site)
  const isSameType = collectionOf(from) === collectionOf(target.site)
  const whole = isSameType ? brought : withFieldsOf(brought, plain(from.options.of), target.store)
  return mergeWithOriginals([target.store, whole])
}

/**
 * True if merging `other` into `target` loses no edit. The type of `target` may lack fields, if they
 * are still as they were when a move left them out.
 */
export function hasRoomFor(target: Replica, other: Replica): boolean {
  const leftOut = leftOutVersions(other.store, carried(other.site, other.siblings, target.site))
  return leftOut.every(version => arrivalOf(target.store)?.leftOut.includes(version))
}
