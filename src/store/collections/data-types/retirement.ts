/**
 * Keeps the number of actors in a value bounded. Each start of a device begins a new one (`actors.ts`), so the device retires its old ones.
 *
 * Their counts become one sum under the device's own name. In `seen`, that name has the time at which the last of them began, and it
 * stands for all actors of the device that began until then.
 *
 * That is true only if the device has seen them all, which a restored device has not. So it retires actors only in a value that owners
 * have, and only well behind its newest ones. By then the edits of its other life have arrived.
 */
import { deviceActorsMax } from '../../../core/limits.ts'
import type { DotNode } from '../../api/data-types.ts'
import { beginningsOf, isRetired, originOf } from './actors.ts'
import { actorsIn, leafOf, withEachChild, type DotStore } from './dot-store.ts'
import { noteOfRemovals, removalsOf } from './removals.ts'

/** A device keeps its newest actors, and the young ones up to `deviceActorsMax`. */
const kept = { newestActors: 8, forMs: 86_400_000 } as const

/** The store with the old actors of this device retired. */
export function retired(store: DotStore, device: string, nowMs: number): DotStore {
  const untilMs = beginningsOf(device, store.seen).find(
    (beganMs, rank) => rank >= kept.newestActors && nowMs - beganMs >= (rank < deviceActorsMax ? kept.forMs : 0)
  )
  if (untilMs === undefined) return store
  const until = new Map([[device, untilMs]])
  const summed = (counter: DotNode): DotNode => {
    if (!counter.values.some(([actor]) => isRetired(actor, until))) return counter
    const old = counter.values.filter(([actor]) => actor === device || isRetired(actor, until))
    const sum = old.reduce((total, value) => total + (Number(value[3]) || 0), 0)
    return leafOf(...counter.values.filter(value => !old.includes(value)), [device, untilMs, 0, JSON.stringify(sum)])
  }
  const shortened = (note: DotNode): DotNode => {
    const removals = removalsOf(note)
    for (const actor of [...removals.keys()].filter(each => isRetired(each, until))) {
      removals.delete(actor)
      removals.set(device, Math.max(removals.get(device) ?? 0, originOf(actor)?.beganMs ?? 0))
    }
    return noteOfRemovals(removals)
  }
  const below = (node: DotNode): DotNode =>
    withEachChild(node, (child, name) => (name === '#' ? summed(child) : name === '-' ? shortened(child) : below(child)))
  return withoutIdleActors({ version: store.version, seen: new Map([...store.seen, ...until]), root: below(store.root) })
}

/** Forgets the retired actors of which nothing is left. The others stay in `seen`, where a page of commit 817c4ac looks for them. */
export function withoutIdleActors(store: DotStore): DotStore {
  const old = [...store.seen.keys()].filter(actor => isRetired(actor, store.seen))
  if (old.length === 0) return store
  const [seen, present] = [new Map(store.seen), actorsIn(store.root)]
  for (const actor of old) if (!present.has(actor)) seen.delete(actor)
  return { ...store, seen }
}
