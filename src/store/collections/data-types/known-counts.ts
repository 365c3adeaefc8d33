/**
 * Lets a counter that is put back count once. Ada deletes "3 milk" and taps "Undo", while Ben ticks
 * the milk off. His edit wins over her delete, and brings the old counts back. If her put counted 3
 * anew, the merge would have 6.
 *
 * No merge can tell which of Ben's counts her 3 stands for. So a page or process remembers the
 * counts that it has read, and a counter that it puts back or moves begins with them (`README.md`).
 */
import { RecentMap } from '../../../core/containers/recent-map.ts'
import { cancelledCountsMax, knownCountersMax } from '../../../core/limits.ts'
import type { DotNode, Dotted } from '../../api/data-types.ts'
import { hasSeen } from './actors.ts'
import { cancelling, moved, withActorsListed } from './carried-counts.ts'
import {
  childOf,
  isEntry,
  leafOf,
  sumOf,
  withChildren,
  withEachChild,
  type DotStore
} from './dot-store.ts'
import { lastCounts } from './merge.ts'
import {
  below,
  isFieldOrKey,
  isRecent,
  topOf,
  type Amendment,
  type Place,
  type Site
} from './moves.ts'

/** What the format of one entry tells the memory, and asks of it. */
export interface EntryCounts {
  /**
   * A value is being deleted, or it was read. A read gives the hybrid time at which the owners took
   * the value, or `Infinity` if they have not yet.
   */
  note(root: DotNode, how: number | 'delete'): void
  /** The store `after` an edit, with the counts that its new counters begin with. */
  carriedInto(before: DotStore | undefined, after: DotStore, edit: CountsEdit): DotStore
}

interface CountsEdit {
  readonly isPut: boolean
  /** The time of the latest sibling that the edit is made to, which may be a delete. */
  readonly hybridTime: number
}

/** The hybrid time of the value in which a counter was read, or how this page has removed it. */
type Sighting = number | CountsEdit | 'delete'

interface KnownCounter {
  readonly counts: readonly Dotted[]
  readonly place: Place
  readonly last: Sighting
  /** When this page has removed it. */
  readonly removedAtMs: number | undefined
}

/** A counter that a put has created with a count of its own. */
interface NewCounter {
  readonly own: Dotted
  readonly place: Place
  readonly site: Site
  readonly atMs: number
}

export class KnownCounts {
  readonly #byPath = new RecentMap<string, KnownCounter>(knownCountersMax)
  // Each of these has the latest counter of each key, field and sum, for a card that is moved.
  readonly #read = new RecentMap<string, KnownCounter>(knownCountersMax)
  readonly #removed = new RecentMap<string, KnownCounter>(knownCountersMax)
  readonly #created = new RecentMap<string, NewCounter>(knownCountersMax)

  of(site: Site): EntryCounts {
    const top = topOf(site)
    return {
      note: (root, how) => this.#note(root, top, how, site.nowMs()),
      carriedInto: (before, after, edit) => {
        const atMs = site.nowMs()
        if (before !== undefined) this.#note(before.root, top, edit, atMs, after.root)
        const carried: Dotted[] = []
        const visit = (old: DotNode | undefined, node: DotNode, place: Place): DotNode =>
          withEachChild(node, (child, name) => {
            const oldChild = isEntry(name) ? old?.children.get(name) : old && childOf(old, name)
            if (child === oldChild) return child
            if (isFieldOrKey(name)) return visit(oldChild, child, below(place, name, child))
            const [own] = name === '#' && old === undefined ? child.values : []
            if (own === undefined) return child
            const sum = sumOf([own])
            // A put may be made several times, and then finds its own earlier form.
            const counts = this.#countsFor({ own, place, site, atMs }, before, edit).filter(
              ([actor]) => actor !== own[0]
            )
            const rest = sum - sumOf(counts)
            if (edit.isPut && rest === sum)
              this.#created.set(nameOf(place, sum), { own, place, site, atMs })
            for (const count of counts) carried.push(count)
            if (rest !== 0) counts.push([own[0], own[1], own[2], JSON.stringify(rest)])
            return leafOf(...counts)
          })
        const root = visit(before?.root, after.root, top)
        return carried.length === 0
          ? after
          : { ...after, root, seen: withActorsListed(after.seen, carried) }
      }
    }
  }

  /** This page has deleted all entries of the list. */
  noteCleared(list: string, nowMs: number): void {
    for (const [, { counts, place, last }] of [...this.#byPath.entries()])
      if (place.list === list && isRead(last)) this.#remember(counts, place, 'delete', nowMs)
  }

  /** The counts that a new counter begins with. */
  #countsFor(
    { own, place, atMs }: NewCounter,
    before: DotStore | undefined,
    edit: CountsEdit
  ): readonly Dotted[] {
    const sum = sumOf([own])
    const countsOf = (known: KnownCounter | undefined): readonly Dotted[] =>
      known === undefined ? [] : moved(known.counts, known.place.home, place.home)
    const here = this.#byPath.get(place.path)
    const removed = this.#removed.get(nameOf(place, sum))
    const left = isRecent(removed?.removedAtMs, atMs) ? removed : undefined
    const isMove = left?.last === edit
    const isHere = !isMove && here !== undefined && sumOf(here.counts) === sum
    const isGone = here !== undefined && isRemoved(here, before, edit)
    // An update that moves no key may be an increment, so its own count always counts. If it is an
    // undo, the counts that were removed must not come back beside it.
    if (!edit.isPut && !isMove)
      return cancelled(isHere && !isGone ? [] : countsOf(isHere ? here : left))
    // A put states a count, so it takes the place of an equal one that it has not been shown.
    const gone = isGone || isHere ? countsOf(here) : []
    const isPutBack = isHere && isOfThisPage(here, own, atMs)
    // A counter with counts from this place has been moved away from here, and is on its way back.
    const read = this.#read.get(nameOf(place, sum))
    const isReturning =
      read !== here && countsOf(read).some(([actor]) => gone.some(count => count[0] === actor))
    // Two devices that put back or move the same counter count once. Any other is a new one.
    const counts = countsOf(isPutBack ? here : (left ?? (isReturning ? read : undefined)))
    const actors = new Set(counts.map(([actor]) => actor))
    const later = gone.filter(([actor]) => actors.has(actor))
    const others = gone.filter(([actor]) => !actors.has(actor))
    return lastCounts([...counts, ...later, ...cancelled(others)])
  }

  /** Notes the counters below `node`, except those that are `staying`. */
  #note(node: DotNode, place: Place, how: Sighting, nowMs: number, staying?: DotNode): void {
    for (const [name, child] of node.children) {
      const next = staying?.children.get(name)
      if (next === child) continue
      if (isFieldOrKey(name)) this.#note(child, below(place, name, child), how, nowMs, next)
      else if (name === '#' && next === undefined) this.#remember(child.values, place, how, nowMs)
    }
  }

  #remember(counts: readonly Dotted[], place: Place, how: Sighting, nowMs: number): void {
    const known = this.#byPath.get(place.path)
    if (known !== undefined) {
      // A screen may read a value once more while its delete is under way.
      if (isRead(how) && !isRead(known.last) && String(known.counts) === String(counts)) return
      const name = nameOf(place, sumOf(known.counts))
      for (const byName of [this.#read, this.#removed])
        if (byName.get(name) === known) byName.take(name)
    }
    const name = nameOf(place, sumOf(counts))
    const counter = { counts, place, last: how, removedAtMs: isRead(how) ? undefined : nowMs }
    this.#byPath.set(place.path, counter)
    if (isRead(how)) return this.#read.set(name, counter)
    this.#removed.set(name, counter)
    const created = this.#created.get(name)
    // Ada deletes an expense. Another one that she has just added may have an equal share.
    if (created === undefined || (how === 'delete' && created.place.id !== place.id)) return
    this.#created.take(name)
    if (created.place.path !== place.path && isRecent(created.atMs, nowMs))
      created.site.amend(exchange(created, counter))
  }
}

/** The put has turned out to be a move. Its own count gives way to those that were deleted. */
function exchange({ own, place }: NewCounter, source: KnownCounter): Amendment {
  const counts = [cancelling(own), ...moved(source.counts, source.place.home, place.home)]
  const actors = new Set(counts.map(([actor]) => actor))
  return {
    place,
    change: (node, _edit, carried) => {
      const { values } = childOf(node, '#')
      const has = ([actor]: Dotted): boolean => values.some(count => count[0] === actor)
      const isCancelled = (count: Dotted): boolean =>
        has(cancelling(count)) && !actors.has(cancelling(count)[0])
      if (!has(own) || has(cancelling(own)) || counts.slice(1).some(isCancelled)) return undefined
      for (const count of counts) carried.push(count)
      return withChildren(node, [['#', leafOf(...lastCounts([...values, ...counts]))]])
    }
  }
}

/** True if this page has just removed the counter, or may have made it by this very put. */
function isOfThisPage(
  { counts, last, removedAtMs }: KnownCounter,
  own: Dotted,
  nowMs: number
): boolean {
  return (
    isRecent(removedAtMs, nowMs) || last === Infinity || counts.some(([actor]) => actor === own[0])
  )
}

function isRead(sighting: Sighting | undefined): sighting is number {
  return typeof sighting === 'number'
}

/**
 * That a counter is absent does not say that it was removed: the read may be stale, or the write
 * that made the counter may have been refused and wait for a retry.
 */
function isRemoved(
  { last, place: { keyEdits } }: KnownCounter,
  before: DotStore | undefined,
  edit: CountsEdit
): boolean {
  if (!isRead(last)) return true
  if (before === undefined) return edit.hybridTime > last
  return keyEdits.length > 0 && keyEdits.every(dot => hasSeen(before.seen, dot))
}

/** The counts, and for each the one that cancels it. */
function cancelled(counts: readonly Dotted[]): readonly Dotted[] {
  const both = lastCounts([...counts, ...counts.map(cancelling)])
  return both.length > 2 * cancelledCountsMax ? [] : both
}

function nameOf({ key, field }: Place, sum: number): string {
  return `${sum} ${field.length} ${field}${key}`
}
