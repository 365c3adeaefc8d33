/**
 * Lets a counter that is put back count once. Ada deletes "3 milk" and taps "Undo", while Ben ticks
 * the milk off. His edit wins over her delete, and brings the old counts back. If her put counted 3
 * anew, the merge would have 6.
 *
 * No merge can tell which of Ben's counts her 3 stands for. So a page or process remembers the
 * counts that it has read, and a counter that it creates begins with them (`README.md`).
 */
import { RecentMap } from '../../../core/containers/recent-map.ts'
import { cancelledCountsMax, knownCountersMax } from '../../../core/limits.ts'
import type { DotNode, Dotted } from '../../api/data-types.ts'
import { hasSeen } from './actors.ts'
import { cancelling, moved, withActorsListed } from './carried-counts.ts'
import { childOf, isEntry, leafOf, sumOf, withEachChild, type DotStore } from './dot-store.ts'
import { lastCounts } from './merge.ts'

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

/** Where a node is. */
interface Place {
  /** The entry, and the names that lead to the node. */
  readonly path: string
  /** The innermost key of a map above the node, or else the entry's id. */
  readonly key: string
  /** The innermost field below that key. */
  readonly field: string
  /** The last edits of that key. An entry's id has none. */
  readonly keyEdits: readonly Dotted[]
  /**
   * Counts keep their actors while they stay in one home. A new entry has no actors of its own yet,
   * so the same field of all entries is one home. A new key comes into an entry that has some.
   */
  readonly home: string
}

/** The hybrid time of the value in which a counter was read, or how this page has removed it. */
type Sighting = number | CountsEdit | 'delete'

interface KnownCounter {
  readonly counts: readonly Dotted[]
  readonly place: Place
  readonly last: Sighting
}

export class KnownCounts {
  readonly #byPath = new RecentMap<string, KnownCounter>(knownCountersMax)
  /** The latest counter of each key, field and sum, for a card that is moved. */
  readonly #byName = new RecentMap<string, KnownCounter>(knownCountersMax)

  of(list: string, id: string): EntryCounts {
    const top = { path: JSON.stringify([list, id]), key: id, field: '', keyEdits: [], home: '' }
    return {
      note: (root, how) => this.#note(root, top, how),
      carriedInto: (before, after, edit) => {
        if (before !== undefined) this.#note(before.root, top, edit, after.root)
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
            const counts = this.#countsFor(place, sum, before, edit).filter(
              ([actor]) => actor !== own[0]
            )
            const rest = sum - sumOf(counts)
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

  /** The counts that a new counter with this sum begins with. */
  #countsFor(
    place: Place,
    sum: number,
    before: DotStore | undefined,
    edit: CountsEdit
  ): readonly Dotted[] {
    const here = this.#byPath.get(place.path)
    const named = this.#byName.get(nameOf(place, sum))
    const isMove = named?.last === edit
    const isHere = !isMove && here !== undefined && sumOf(here.counts) === sum
    const same = isHere ? here : named
    const counts = same === undefined ? [] : moved(same.counts, same.place.home, place.home)
    const gone = here !== undefined && isRemoved(here, before, edit) ? here.counts : []
    // An update that moves no key may be an increment, so its own count always counts. If it is an
    // undo, the counts that were removed must not come back beside it.
    if (!edit.isPut && !isMove) return cancelled(isHere ? gone : isRead(same?.last) ? [] : counts)
    // A put or a move states a count. It is the same counter, so two devices that both do it count
    // once.
    const actors = new Set(counts.map(([actor]) => actor))
    const later = gone.filter(([actor]) => actors.has(actor))
    const others = gone.filter(([actor]) => !actors.has(actor))
    return lastCounts([...counts, ...later, ...cancelled(others)])
  }

  /** Notes the counters below `node`, except those that are `staying`. */
  #note(node: DotNode, place: Place, how: Sighting, staying?: DotNode): void {
    for (const [name, child] of node.children) {
      const next = staying?.children.get(name)
      if (next === child) continue
      if (isFieldOrKey(name)) this.#note(child, below(place, name, child), how, next)
      else if (name === '#' && next === undefined) this.#remember(child.values, place, how)
    }
  }

  #remember(counts: readonly Dotted[], place: Place, how: Sighting): void {
    const known = this.#byPath.get(place.path)
    let last = how
    if (known !== undefined) {
      const name = nameOf(place, sumOf(known.counts))
      if (this.#byName.get(name) === known) this.#byName.take(name)
      // A screen may read a value once more while its delete is under way.
      if (isRead(how) && !isRead(known.last) && String(known.counts) === String(counts))
        last = known.last
    }
    const counter = { counts, place, last }
    this.#byPath.set(place.path, counter)
    this.#byName.set(nameOf(place, sumOf(counts)), counter)
  }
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

function below(place: Place, name: string, node: DotNode): Place {
  const step = `${name.length} ${name}`
  const path = place.path + step
  return isEntry(name)
    ? { path, key: name.slice(1), field: '', keyEdits: node.values, home: path }
    : { ...place, path, field: name, home: place.home + step }
}

function nameOf({ key, field }: Place, sum: number): string {
  return `${sum} ${field.length} ${field}${key}`
}

function isFieldOrKey(name: string): boolean {
  return name.startsWith('.') || isEntry(name)
}
