/**
 * Tells two replicas of one entry from two entries that have had the same key, as "table 7" has one
 * guest after another. Replicas go back to a common write.
 *
 * A *store* is the CRDT state of an entry (`dot-store.ts`). Counters, sets and maps name their
 * writes in its version vector. A record that has only registers has no such names. But a
 * register's value usually has a *stamp*, a small version vector of its own (`stamps.ts`). A stamp
 * names *runs*, each a series of values that one page has written into that register. So such a
 * record's writes are known by their runs, or by their times if they have no stamps.
 */
import type { DotNode, Dotted } from '../api/data-types.ts'
import { originOf } from './actors.ts'
import { childOf, JSON_TEXT, latest, REGISTER_NODE, TIME, type DotStore } from './dot-store.ts'
import { isStamped, runsOf, shareRun, unstampedTimeOf } from './stamps.ts'

/** The values of one register in each of two stores. */
export type Pair = readonly [readonly Dotted[], readonly Dotted[]]

/** The actors of devices that have edited the entry. Those of upgrades and moves do not count. */
export function editorsOf({ seen }: DotStore): readonly string[] {
  return [...seen].flatMap(([actor, counter]) => (counter > 0 && originOf(actor) ? [actor] : []))
}

/** Names for the writes that a store goes back to. Replicas have one of them in common. */
export function ancestorsOf(store: DotStore): readonly string[] {
  const editors = editorsOf(store)
  if (editors.length > 0) return editors
  return registersOf(store.root, store.root).flatMap(([values]) => {
    const timeMs = unstampedTimeOf(values)
    return [...runsOf(values), ...(timeMs > 1 ? [`${timeMs}`] : [])]
  })
}

/** True if all these stores are replicas of the first. */
export function areOneEntry([first, ...others]: readonly DotStore[]): boolean {
  // Both directions are tried, because it can happen that one replica has editors and the other has
  // none, as when an upgrade has added the entry's first counter.
  const isReplica = (each: DotStore): boolean =>
    first !== undefined && (shareHistory(first, each) || shareHistory(each, first))
  return others.every(isReplica)
}

/** True if some write in the history of `one` is also in the history of `other`. */
export function shareHistory(one: DotStore, other: DotStore): boolean {
  const editors = editorsOf(one)
  if (editors.length > 0) return editors.some(actor => (other.seen.get(actor) ?? 0) > 0)
  const pairs = registersOf(one.root, other.root)
  if (pairs.some(pair => shareRun(...pair))) return true
  // An unstamped write is known only by its time. If Ada has added "Milk" and "Tea" in one batch,
  // both have the same time, so their values of that time must agree too.
  return pairs.some(shareUnstampedTime) && !pairs.some(differAtOneTime)
}

/**
 * Returns the runs of up to two of the store's present values. A move records them in the moved
 * entry (`arrivals.ts`). Later edits may push those runs out of the moved entry's stamps, but by
 * the recorded runs it can still be matched with a copy from before the move. A store with editors
 * needs none, because its version vector names its writes.
 */
export function presentRunsOf(store: DotStore): readonly string[] {
  if (editorsOf(store).length > 0) return []
  const values = registersOf(store.root, store.root).flatMap(([own]) => own.filter(isStamped))
  // A value's own run comes first.
  return values.slice(0, 2).flatMap(value => runsOf([value]).slice(0, 1))
}

export function registersOf(one: DotNode, other: DotNode): readonly Pair[] {
  return [...one.children].flatMap(([name, child]): readonly Pair[] => {
    if (name === REGISTER_NODE) return [[child.values, childOf(other, name).values]]
    // A child whose name begins with a dot is a field of a record.
    return name.startsWith('.') ? registersOf(child, childOf(other, name)) : []
  })
}

/** The time 1 does not count, because each field that an upgrade has filled has it. */
function shareUnstampedTime([ours, theirs]: Pair): boolean {
  return unstampedTimeOf(ours) > 1 && unstampedTimeOf(ours) === unstampedTimeOf(theirs)
}

function differAtOneTime(pair: Pair): boolean {
  const [ours, theirs] = pair.map(latest)
  return ours?.[TIME] === theirs?.[TIME] && ours?.[JSON_TEXT] !== theirs?.[JSON_TEXT]
}
