/**
 * Prevents double counting after an undo or a move. Ada deletes "3 milk" and taps "Undo", while Ben
 * ticks the milk off. His edit wins over her delete, and brings the old counts back. If her put
 * counted 3 anew, the merge would have 6.
 *
 * No merge can tell which of Ben's counts her 3 stands for. So a page or process remembers the
 * counts that it has read, and a counter that it puts back or moves begins with them (`README.md`).
 *
 * A *count* is one actor's share of a counter. `moves.ts` defines a move, and the `NodeAddress` of a
 * counter.
 *
 * A *cancelling* count is the negative of another, and takes it out of every merge. A *place* is a
 * counter's address, and the *enclosing* values are the entry and the map values around it. A new
 * counter counts as moved if an equal enclosing value was removed shortly before or after.
 */
import { RecentMap } from '../../dynamo/core/containers/recent-map.ts'
import {
  cancelledCountsMax,
  cancelledVisitsMax,
  knownCountersMax
} from '../../dynamo/core/limits.ts'
import type { DataType, DotNode, Dotted } from '../api/data-types.ts'
import { hasSeen, type Writer } from './actors.ts'
import { cancelling, exchanging, moved, withActorsListed } from './carried-counts.ts'
import {
  ACTOR,
  childOf,
  COUNTER,
  COUNTER_NODE,
  isEntry,
  leafOf,
  sumOf,
  TIME,
  withChildren,
  withEachChild,
  type DotStore
} from './dot-store.ts'
import {
  cursorAt,
  cursorBelow,
  isSameValue,
  type Cursor,
  type EnclosingValue
} from './enclosing-values.ts'
import { lastCounts } from './merge.ts'
import {
  isFieldOrKey,
  isRecent,
  topOf,
  type Amendment,
  type NodeAddress,
  type EntryContext
} from './moves.ts'

/** The cache of counts, as the format of one entry uses it. */
export interface EntryCounts {
  /**
   * Remembers the counters of a value that was read, or is being deleted. For a read, `observation`
   * is the hybrid time of the value's latest sibling, or `Infinity` if the owners do not have all
   * its siblings yet.
   */
  track(type: DataType<unknown>, root: DotNode, observation: number | 'delete'): void
  /** The store `after` an edit, with the counts that its new counters begin with. */
  carriedInto(
    type: DataType<unknown>,
    before: DotStore | undefined,
    after: DotStore,
    edit: CountsEdit
  ): DotStore
}

interface CountsEdit extends Pick<Writer, 'isPut' | 'retiresLate'> {
  /** The time of the latest sibling that the edit is made to, which may be a delete. */
  readonly hybridTime: number
}

/**
 * What this page last did with a counter. A number is the hybrid time of the value in which it read
 * the counter. An edit is the one that removed the counter, and `'delete'` says that the page
 * deleted the whole entry.
 */
type Observation = number | CountsEdit | 'delete'

interface Counter {
  readonly counts: readonly Dotted[]
  readonly place: NodeAddress
  readonly enclosing: readonly EnclosingValue[]
}

interface KnownCounter extends Counter {
  readonly last: Observation
  /** When this page has removed it. */
  readonly removedAtMs: number | undefined
}

/** A counter that a put has created, with the put's own count. */
interface NewCounter extends Counter {
  readonly own: Dotted
  readonly site: EntryContext
  readonly atMs: number
}

export class KnownCounts {
  /** The last observation of the counter at each place. */
  readonly #byPath = new RecentMap<string, KnownCounter>(knownCountersMax)
  // Indexes of the candidates for a move. An equal index key alone does not prove a move.
  readonly #readIndex = new RecentMap<string, KnownCounter>(knownCountersMax)
  readonly #removedIndex = new RecentMap<string, KnownCounter>(knownCountersMax)
  readonly #createdIndex = new RecentMap<string, NewCounter>(knownCountersMax)

  of(site: EntryContext): EntryCounts {
    const top = topOf(site)
    return {
      track: (type, root, observation) =>
        this.#track(root, cursorAt(top, type, root), observation, site.nowMs()),
      carriedInto: (type, before, after, edit) =>
        this.#carriedInto(site, top, type, before, after, edit)
    }
  }

  /**
   * Remembers the counters that the edit has removed. Then each counter that it has created gets
   * the counts of its source, if it has one.
   */
  #carriedInto(
    site: EntryContext,
    top: NodeAddress,
    type: DataType<unknown>,
    before: DotStore | undefined,
    after: DotStore,
    edit: CountsEdit
  ): DotStore {
    const atMs = site.nowMs()
    if (before !== undefined)
      this.#track(before.root, cursorAt(top, type, before.root), edit, atMs, after.root)
    const carried: Dotted[] = []

    // `own` is the edit's count in the new counter.
    const withCarriedCounts = (own: Dotted, cursor: Cursor): DotNode => {
      const sum = sumOf([own])
      const { place } = cursor
      const counter = { own, counts: [own], place, enclosing: cursor.enclosing(), site, atMs }
      // A put may be computed several times, as for the screen and then for the owners. The counts
      // that are found may include the one from its earlier run, which must not be added again.
      const counts = this.#countsFor(counter, before, edit).filter(
        ([actor]) => actor !== own[ACTOR]
      )
      const rest = sum - sumOf(counts)
      // If the carried counts add up to nothing, the put has found no source. It may yet prove to
      // be a move, if the delete comes after it, so its counter is remembered.
      if (edit.isPut && rest === sum)
        for (const each of indexKeysOf(counter)) this.#createdIndex.set(each, counter)
      for (const count of counts) carried.push(count)
      // The edit's own count makes up the difference, so that the counter has the sum that was
      // written.
      if (rest !== 0) counts.push([own[ACTOR], own[COUNTER], own[TIME], JSON.stringify(rest)])
      return leafOf(...counts)
    }

    const visit = (old: DotNode | undefined, node: DotNode, cursor: Cursor): DotNode =>
      withEachChild(node, (child, name) => {
        const oldChild = counterpartIn(old, name)
        if (child === oldChild) return child
        if (isFieldOrKey(name))
          return visit(oldChild, child, cursorBelow(cursor, name, child, old !== undefined))
        const isNewCounter = name === COUNTER_NODE && old === undefined
        const [own] = child.values
        return isNewCounter && own !== undefined ? withCarriedCounts(own, cursor) : child
      })

    const root = visit(before?.root, after.root, cursorAt(top, type, after.root))
    if (carried.length === 0) return after
    return { ...after, root, seen: withActorsListed(after.seen, carried) }
  }

  /** This page has deleted all entries of the list. */
  markCleared(list: string, nowMs: number): void {
    for (const [, known] of [...this.#byPath.entries()])
      if (known.place.list === list && isRead(known.last)) this.#remember(known, 'delete', nowMs)
  }

  /**
   * Returns the counts that a new counter begins with. The caller then adjusts the edit's own
   * count, so these counts do not change the sum that is written. They only matter in a later
   * merge.
   *
   * - An update that moves no map key takes over no counts. It may cancel removed ones.
   * - A put, or an update that moves a map key, takes over the counts of the counter that it puts
   *   back or moves. It also cancels the other counts that it replaces at this place.
   *
   * `moved` renames the actors of counts that come from another `home` (`moves.ts`), so that they
   * do not collide with actors that the destination has already.
   */
  #countsFor(
    counter: NewCounter,
    before: DotStore | undefined,
    edit: CountsEdit
  ): readonly Dotted[] {
    const { own, place } = counter
    const sum = sumOf([own])
    const countsOf = (known: KnownCounter | undefined): readonly Dotted[] =>
      known === undefined ? [] : moved(known.counts, known.place.home, place.home)
    // The counts can come from the counter that was last known at this very place (`here`), or from
    // one that this page has removed (`removedSource`).
    const here = this.#byPath.get(place.path)
    // Say that one edit renames a column of a board. The column's key changes, so the column does
    // not count as the same value. But each unchanged card in it has moved, so `isRekeyed` compares
    // only the values under the counter's own key, which is the card's.
    const underKey = ({ enclosing }: Counter): Counter['enclosing'] =>
      enclosing.filter(({ key }) => key === place.key)
    const isRekeyed = (removed: KnownCounter): boolean =>
      removed.last === edit && isSameValue(underKey(removed), underKey(counter))
    const removedSource = indexKeysOf(counter)
      .map(name => this.#removedIndex.get(name))
      .findLast(
        removed => removed !== undefined && (isSourceOf(counter, removed) || isRekeyed(removed))
      )
    // The edit moves a key if it has itself removed the source.
    const isMove = removedSource?.last === edit
    const hasSameSumHere = !isMove && here !== undefined && sumOf(here.counts) === sum
    const wasRemovedHere = here !== undefined && isRemoved(here, before, edit)
    // An increment `(count = 0) => count + 3` writes the same as an undo that restores 3. Two
    // increments must both count, so an update that moves no key takes over no counts. In case it
    // is an undo, it cancels the removed counts, so that a merge cannot add them to its own. A
    // counter that was known here, but is not known to be removed, is not cancelled: this update
    // may merely have read a stale value.
    if (!edit.isPut && !isMove) {
      const undone = hasSameSumHere ? here : removedSource
      return cancelled(hasSameSumHere && !wasRemovedHere ? [] : countsOf(undone), edit)
    }
    // `replaced` are the earlier counts at this place, which must not add to the new sum if a merge
    // brings them back. They are those that were removed, or that have the same sum. If this page
    // has read 3 here and now puts 3, the put means 3 and not 6, even if the value that it is
    // applied to lacks that counter.
    const replaced = wasRemovedHere || hasSameSumHere ? countsOf(here) : []
    const isPutBack = hasSameSumHere && (isSourceOf(counter, here) || isOfThisPut(here, own))
    // `read` is a counter with the same key, field and sum that this page has read. If it lies
    // elsewhere, and shares an actor with the counts that are replaced here, then it was moved away
    // from here, and this put brings it back.
    const read = this.#readIndex.get(indexKeyOf(counter))
    const isReturning =
      read !== here &&
      countsOf(read).some(([actor]) => replaced.some(count => count[ACTOR] === actor))
    // A counter that is put back or moved takes over the counts of its source. So if Ada and Ben
    // both move the same 3, the merge has those counts once. A counter without a source takes over
    // none, and counts as new.
    const movedFrom = removedSource ?? (isReturning ? read : undefined)
    const counts = countsOf(isPutBack ? here : movedFrom)
    const actors = new Set(counts.map(([actor]) => actor))
    const ofSameActors = replaced.filter(([actor]) => actors.has(actor))
    const ofOtherActors = replaced.filter(([actor]) => !actors.has(actor))
    return lastCounts([...counts, ...ofSameActors, ...cancelled(ofOtherActors, edit)])
  }

  /**
   * Remembers the counters below `node`. For an edit, `staying` is the same node after that edit,
   * and only the counters that it lacks are remembered, as removed.
   */
  #track(
    node: DotNode,
    cursor: Cursor,
    observation: Observation,
    nowMs: number,
    staying?: DotNode
  ): void {
    for (const [name, child] of node.children) {
      const next = counterpartIn(staying, name)
      if (next === child) continue
      if (isFieldOrKey(name)) {
        const inner = cursorBelow(cursor, name, child, staying !== undefined)
        // Reads are frequent, so they do not record the enclosing map values. Enclosing values
        // matter only after a removal, and a counter that was merely read is removed only by
        // `markCleared`, which removes whole entries.
        this.#track(
          child,
          isRead(observation) ? { ...cursor, place: inner.place } : inner,
          observation,
          nowMs,
          next
        )
      } else if (name === COUNTER_NODE && staying?.children.has(name) !== true)
        this.#remember(
          { counts: child.values, place: cursor.place, enclosing: cursor.enclosing() },
          observation,
          nowMs
        )
    }
  }

  /**
   * Replaces the last observation of a counter, in the indexes too. A removal may complete a move:
   * Ada has put a card into another list, and now deletes the old card. Her put is then amended.
   */
  #remember(seen: Counter, observation: Observation, nowMs: number): void {
    const { counts, place } = seen
    const known = this.#byPath.get(place.path)
    if (known !== undefined) {
      // A screen may read a value once more while its delete is under way.
      if (isRead(observation) && !isRead(known.last) && String(known.counts) === String(counts))
        return
      const index = isRead(known.last) ? this.#readIndex : this.#removedIndex
      const names = isRead(known.last) ? [indexKeyOf(known)] : indexKeysOf(known)
      for (const name of names) if (index.get(name) === known) index.take(name)
    }
    const counter = {
      ...seen,
      last: observation,
      removedAtMs: isRead(observation) ? undefined : nowMs
    }
    this.#byPath.set(place.path, counter)
    if (isRead(observation)) return this.#readIndex.set(indexKeyOf(counter), counter)
    for (const name of indexKeysOf(counter)) {
      this.#removedIndex.set(name, counter)
      const created = this.#createdIndex.get(name)
      if (created === undefined || !isSourceOf(created, counter)) continue
      this.#createdIndex.take(name)
      if (created.place.path !== place.path) created.site.amend(moveAmendment(created, counter))
    }
  }
}

/**
 * Returns the follow-up write for a put that has turned out to be a move. It replaces the put's own
 * count by the deleted ones.
 */
function moveAmendment({ own, place }: NewCounter, source: KnownCounter): Amendment {
  const taken = moved(source.counts, source.place.home, place.home)
  const actors = new Set(taken.map(([actor]) => actor))
  // The source may bring the inverse of the put's count along, which must not be taken out twice.
  const counts = actors.has(cancelling(own)[ACTOR]) ? taken : [exchanging(own), ...taken]
  return {
    place,
    change: (node, _edit, carried) => {
      const { values } = childOf(node, COUNTER_NODE)
      const has = ([actor]: Dotted): boolean => values.some(count => count[ACTOR] === actor)
      const isCancelled = (count: Dotted): boolean =>
        has(cancelling(count)) && !actors.has(cancelling(count)[ACTOR])
      // The amendment is dropped if the put's count no longer counts, or if the counter has
      // cancelled a count of the source.
      const isCounting = has(own) && !has(cancelling(own)) && !has(exchanging(own))
      if (!isCounting || taken.some(isCancelled)) return undefined
      for (const count of counts) carried.push(count)
      return withChildren(node, [[COUNTER_NODE, leafOf(...lastCounts([...values, ...counts]))]])
    }
  }
}

/** True if this page has removed the very value that the new counter is part of. */
function isSourceOf(created: NewCounter, { removedAtMs, enclosing }: KnownCounter): boolean {
  return isRecent(removedAtMs, created.atMs) && isSameValue(enclosing, created.enclosing)
}

/**
 * True if the known counter may come from an earlier run of this very put, such as the run for the
 * screen. That is so if it has a count of the put's actor, or if it was read in a value that the
 * owners did not have yet (`last` is then `Infinity`).
 */
function isOfThisPut({ counts, last }: KnownCounter, own: Dotted): boolean {
  return last === Infinity || counts.some(([actor]) => actor === own[ACTOR])
}

/**
 * Returns the matching child of `other`. A map's key can be absent, while a field exists as long as
 * its record does.
 */
function counterpartIn(other: DotNode | undefined, name: string): DotNode | undefined {
  return isEntry(name) ? other?.children.get(name) : other && childOf(other, name)
}

function isRead(observation: Observation | undefined): observation is number {
  return typeof observation === 'number'
}

/**
 * Returns true if a known counter was really removed. Its absence does not prove that: the read may
 * be stale, or the write that made it may have been refused and wait for a retry.
 */
function isRemoved(
  { last, place: { keyEdits } }: KnownCounter,
  before: DotStore | undefined,
  edit: CountsEdit
): boolean {
  if (!isRead(last)) return true
  // This page has only read the counter. If the whole entry is absent, the proof is a delete that
  // is later than the value read. If a map key is absent, the proof is that the entry has seen the
  // key's last edits (`keyEdits`), and still lacks the key.
  if (before === undefined) return edit.hybridTime > last
  return keyEdits.length > 0 && keyEdits.every(dot => hasSeen(before.seen, dot))
}

/**
 * Returns the counts together with their cancelling counts, or nothing if they are too many. The
 * limit is higher with full replication (`retiresLate`), where a counter keeps a count for each
 * page load that has edited it.
 */
export function cancelled(
  counts: readonly Dotted[],
  { retiresLate }: Pick<Writer, 'retiresLate'>
): readonly Dotted[] {
  const both = lastCounts([...counts, ...counts.map(cancelling)])
  const countsMax = retiresLate ? cancelledVisitsMax : cancelledCountsMax
  return both.length > 2 * countsMax ? [] : both
}

/** Two counters have the same index key if they have the same sum, field and key. */
function indexKeyOf({ place: { key, field }, counts }: Counter): string {
  return `${sumOf(counts)} ${field.length} ${field}${key}`
}

/**
 * Returns an index key for each id or map key around the counter. `indexKeyOf` alone is not enough:
 * a batch may move many expenses that each have `shares: { ada: 5 }`, and those counters would
 * replace each other in the index. The id of each expense keeps them apart.
 */
function indexKeysOf(counter: Counter): readonly string[] {
  return counter.enclosing.map(({ key }) => `${key.length} ${key}${indexKeyOf(counter)}`)
}
