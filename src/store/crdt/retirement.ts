/**
 * Garbage collection of actors, which keeps their number in a value bounded. Each start of a device
 * begins a new actor (`actors.ts`), so a script that counts once a minute would fill its value in
 * days. A device therefore *retires* its old actors.
 *
 * An *actor* is the name under which a device edits, and a *count* is one actor's share of a
 * counter. The counts of retired actors become one *sum* under the device's own name. In the
 * version vector `seen`, that name maps to a time in place of a counter: the start of the last
 * retired actor. This one item claims that the value has all edits of all actors that the device
 * began until then. So a merge drops any such edit that arrives later.
 *
 * The claim can be false. Ada counts 2, and then restores her device from an older backup. If it
 * retired actors in its restored copy, the sum would lack the 2, and the next merge would drop
 * them. There are three precautions:
 *
 * - Callers use `encodeRetired` only for a value that the owners have, so Ada's device meets her 2
 *   first.
 * - The newest `writer.actorsMax` actors are never retired, since their edits may be on their way.
 * - A refused write stays out of the value until the app retries it, which may take long. While the
 *   device has one, `actors.ts` sets `actorsMax` much higher.
 *
 * With full replication, the first precaution proves nothing, because the device is its own owner.
 * The missing edits may lie with one friend who is away for a year, or in a copy of the device's
 * profile that no member knows of. So there a device retires actors only once the value is large.
 *
 * Each value in the tree is a tuple of actor, counter, time and JSON. `dot-store.ts` lists the
 * kinds of nodes.
 */
import { unretiredBytesMax } from '../../dynamo/core/limits.ts'
import type { DotNode, Dotted } from '../api/data-types.ts'
import { startTimesOf, isRetired, originOf, type Writer } from './actors.ts'
import {
  actorsIn,
  compare,
  COUNTER_NODE,
  encodeStore,
  leafOf,
  REMOVALS_NODE,
  sumOf,
  withEachChild,
  type DotStore
} from './dot-store.ts'
import { annotationOfRemovals, removalsOf } from './removals.ts'

/**
 * An *idle* name is a retired actor that is still listed in `seen`, although no value in the tree
 * has that actor any more. `withFewIdleNames` keeps `namesMax` of them for a device, or
 * `namesBesideEarlierMax` if release 0.1.0 has edited the value.
 *
 * For an idle name, `seen` has the time in seconds at which it became idle, in place of a counter.
 * A number from `sinceMin` up is such a time, since no real counter gets that high.
 */
const idle = { namesMax: 8, namesBesideEarlierMax: 64, sinceMin: 1_000_000_000 } as const

/** An actor of release 0.1.0: 16 hexadecimal digits. */
const earlierActorName = /^[\da-f]{16}$/

interface StartTimes {
  readonly device: string
  readonly isSum: boolean
  readonly fromMs: number
  readonly untilMs: number
}

/** Encodes the store, with the old actors of this device retired. */
export function encodeRetired(store: DotStore, writer: Writer): Uint8Array {
  // `retiresLate` is set with full replication.
  if (!writer.retiresLate) return encodeStore(retired(store, writer))
  const bytes = encodeStore(store)
  if (bytes.length <= unretiredBytesMax) return bytes
  // The value has grown too large, so actors must be retired. The newer half of them is spared, so
  // that the edits of a recently restored or copied profile still count when they arrive.
  const half = Math.floor(startTimesOf(writer.device, store.seen).length / 2)
  return encodeStore(retired(store, { ...writer, actorsMax: Math.max(writer.actorsMax, half) }))
}

function retired(store: DotStore, { device, actorsMax, wallMs }: Writer): DotStore {
  // The start times are sorted newest first, so this is the newest actor beyond `actorsMax`.
  const untilMs = startTimesOf(device, store.seen)[actorsMax]
  return withFewIdleNames(
    untilMs === undefined ? store : retiredUntil(store, device, untilMs),
    device,
    wallMs
  )
}

/** The counts that no sum among them contains. */
export function withoutSummed(counts: readonly Dotted[]): readonly Dotted[] {
  const periods = counts.map(startTimesOfCount)
  const sums = new Map<string, readonly StartTimes[]>()
  for (const period of periods)
    if (period.isSum) sums.set(period.device, [...(sums.get(period.device) ?? []), period])
  const isSummed = (period: StartTimes): boolean =>
    sums
      .get(period.device)
      ?.some(
        sum => sum !== period && sum.fromMs <= period.fromMs && period.untilMs <= sum.untilMs
      ) === true
  return counts.filter((_count, index) => !isSummed(periods[index] as StartTimes))
}

/**
 * The period in which the actors of a count began. A sum stores the start of that period in its
 * field `time`, and the end in its field `counter`.
 *
 * The end alone would not tell which counts a sum contains. Say that Ada's count of Monday is
 * removed with a map's key. She adds the key again, and later sums up her counts from Tuesday on.
 * If Ben's concurrent edit brings Monday's count back, the start shows that the sum lacks it.
 */
function startTimesOfCount([actor, counter, time]: Dotted): StartTimes {
  const origin = originOf(actor)
  if (origin === undefined) return { device: actor, isSum: true, fromMs: time, untilMs: counter }
  return { device: origin.device, isSum: false, fromMs: origin.beganMs, untilMs: origin.beganMs }
}

function retiredUntil(store: DotStore, device: string, untilMs: number): DotStore {
  const until = new Map([[device, untilMs]])
  const summed = (counter: DotNode): DotNode => {
    if (!counter.values.some(([actor]) => isRetired(actor, until))) return counter
    const old = counter.values.filter(([actor]) => actor === device || isRetired(actor, until))
    return leafOf(...counter.values.filter(value => !old.includes(value)), [
      device,
      untilMs,
      Math.min(...old.map(count => startTimesOfCount(count).fromMs)),
      JSON.stringify(sumOf(old))
    ])
  }
  // A map's entry records, for each actor, its last edit that was removed inside the entry
  // (`removals.ts`). The items of retired actors become one under the device's name, which has the
  // start time of the newest of them.
  const shortened = (annotation: DotNode): DotNode => {
    const removals = removalsOf(annotation)
    for (const actor of [...removals.keys()].filter(each => isRetired(each, until))) {
      removals.delete(actor)
      removals.set(device, Math.max(removals.get(device) ?? 0, originOf(actor)?.beganMs ?? 0))
    }
    return annotationOfRemovals(removals)
  }
  const retireBelow = (node: DotNode): DotNode =>
    withEachChild(node, (child, name) => {
      if (name === COUNTER_NODE) return summed(child)
      return name === REMOVALS_NODE ? shortened(child) : retireBelow(child)
    })
  return {
    version: store.version,
    seen: new Map([...store.seen, ...until]),
    root: retireBelow(store.root)
  }
}

/**
 * Drops the device's idle names from `seen`, except for those that became idle last. A merge needs
 * none of them, because the time under the device's own name covers all its retired actors.
 *
 * A few idle names stay all the same, because release 0.10.0 keeps them, and peers of both releases
 * must make the same bytes of the same merge. That release keeps them for pages of 0.1.0, which
 * know nothing of retirement, and count an actor's edits as seen only if `seen` lists that actor.
 */
function withFewIdleNames(store: DotStore, device: string, nowMs: number): DotStore {
  const untilMs = store.seen.get(device)
  if (untilMs === undefined) return store
  const seen = new Map(store.seen)
  const present = actorsIn(store.root)
  const until = new Map([[device, untilMs]])
  // A retired actor makes no more edits, so its counter can be replaced by the time at which it
  // became idle. A name that has such a time already keeps it.
  const idleSince = (counter: number): number =>
    counter >= idle.sinceMin ? counter : Math.max(Math.floor(nowMs / 1000), idle.sinceMin)
  const names = [...seen]
    .filter(([actor]) => isRetired(actor, until) && !present.has(actor))
    .map(([actor, counter]) => [actor, idleSince(counter)] as const)
    .sort((a, b) => b[1] - a[1] || compare(b[0], a[0]))
  const namesMax = [...seen.keys()].some(actor => earlierActorName.test(actor))
    ? idle.namesBesideEarlierMax
    : idle.namesMax
  for (const [rank, [actor, since]] of names.entries()) {
    if (rank < namesMax) seen.set(actor, since)
    else seen.delete(actor)
  }
  return { ...store, seen }
}
