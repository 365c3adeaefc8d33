/**
 * Tells two replicas of one entry from two entries that have had the same key, as "table 7" has one
 * guest after another. Replicas go back to a common write.
 */
import type { DotNode, Dotted } from '../api/data-types.ts'
import { originOf } from './actors.ts'
import { childOf, JSON_TEXT, latest, REGISTER_NODE, TIME, type DotStore } from './dot-store.ts'
import { shareRun, unstampedTimeOf } from './stamps.ts'

/** The values of one register in each of two stores. */
type Pair = readonly [readonly Dotted[], readonly Dotted[]]

export function shareHistory(one: DotStore, other: DotStore): boolean {
  const editors = [...one.seen].filter(
    ([actor, counter]) => counter > 0 && originOf(actor) !== undefined
  )
  if (editors.length > 0) return editors.some(([actor]) => (other.seen.get(actor) ?? 0) > 0)
  // A record of registers has no dots. An unstamped write is known only by its time, which two
  // entries of one batch have in common, so their values of that time must agree too.
  const pairs = registersOf(one.root, other.root)
  if (pairs.some(pair => shareRun(...pair))) return true
  return pairs.some(shareUnstampedTime) && !pairs.some(differAtOneTime)
}

function registersOf(one: DotNode, other: DotNode): readonly Pair[] {
  return [...one.children].flatMap(([name, child]): readonly Pair[] => {
    if (name === REGISTER_NODE) return [[child.values, childOf(other, name).values]]
    // A child whose name begins with a dot is a field of a record.
    return name.startsWith('.') ? registersOf(child, childOf(other, name)) : []
  })
}

/** The time 1 is that of a field which an upgrade has filled. */
function shareUnstampedTime([ours, theirs]: Pair): boolean {
  return unstampedTimeOf(ours) > 1 && unstampedTimeOf(ours) === unstampedTimeOf(theirs)
}

function differAtOneTime(pair: Pair): boolean {
  const [ours, theirs] = pair.map(latest)
  return ours?.[TIME] === theirs?.[TIME] && ours?.[JSON_TEXT] !== theirs?.[JSON_TEXT]
}
