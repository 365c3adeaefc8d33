/**
 * Gives other peers the copies that they lack of some partitions, for whatever reason they do: the ring changed, they lost their disk or discarded what they held,
 * or a comparison with a co-owner found differences.
 *
 * What is here is compared with what the other peer holds, and for each copy that it lacks a hint is kept, which is durable and delivered like any other. So a
 * partition is confirmed by a peer when it holds all of it, or hints here make sure that it will.
 *
 * Nothing else is durable: after a crash, or a change of the ring meanwhile, all is compared again, which costs little. A peer that cannot be asked, as it is away or
 * sees another ring, is waited for, as what it lacks is not known before; after minutes it is owed a hint for everything, so that whatever waits for the
 * end of this need not wait for it.
 */
import type { PeerId } from '../../core/identifiers.ts'
import { givesMax, givenPartitionsMax, transferHintsMax, transferPageRows } from '../../core/limits.ts'
import { noSum, type TrieSum } from '../../core/merkle/trie-sum.ts'
import type { AdmissionControl } from '../machine/admission-control.ts'
import type { Compared, Comparisons } from '../partition/comparison.ts'
import type { Effect, ScannedRow } from '../machine/effect.ts'
import { forAll, type Ended } from '../machine/for-all.ts'
import type { Instant } from '../machine/instant.ts'
import { indexedKeys, indexRange } from '../partition/index-rows.ts'
import type { KeyIndex } from '../partition/key-index.ts'
import type { MoveTally } from './move-tally.ts'
import type { Routing } from '../partition/routing.ts'
import { prefixes } from '../machine/storage-layout.ts'
import type { Prefix } from '../wire/trie-lists.ts'
import type { HintedHandoff } from './hinted-handoff.ts'

/**
 * Time without a useful answer after which a peer counts as one that cannot be asked; the pauses after it was busy, refused or could not be reached, after the
 * storage failed, and while hints for it wait; and how long these may not get fewer.
 */
const giveMs = { patience: 300_000, busy: 50, busyMax: 400, refused: 300, away: 500, failed: 1000, pace: 20, stalled: 2000 } as const

/** Index rows that are read at the same time. */
const scansMax = 16

/** Index rows of copies that a peer lacks. */
interface LackedRows {
  readonly after: Uint8Array
  readonly before: Uint8Array | undefined
  /** True for a single one of which it holds another version. */
  readonly isVersion: boolean
}

/** A page of them, as it was read; `undefined` where that failed. */
interface Page {
  readonly range: LackedRows
  readonly rows: readonly ScannedRow[] | undefined
  readonly limit: number
}

/** What one peer is given. */
interface Handover {
  readonly target: PeerId
  /** Partitions to be compared, each with the time before which that makes no sense. */
  readonly rest: Map<number, number>
  /** Partitions that were compared, with what was here of them when that began. */
  readonly compared: Map<number, TrieSum>
  /** Copies that it lacks and that have no hints yet. */
  lacking: LackedRows[]
  /** True while something is under way for it. */
  isBusy: boolean
  wakeAtMs: number
  /** When it last gave a useful answer, or was reached again. */
  heardAtMs: number
  /** How often in a row it was busy. */
  turnedAway: number
  /** It cannot be asked: it gets a hint for everything. */
  isAway: boolean
  /** Hints that waited for it when they were last fewer, and when that was. */
  waiting: number
  fewerAtMs: number
}

export interface GivingParts {
  readonly routing: Routing
  readonly hints: HintedHandoff
  readonly admission: AdmissionControl
  readonly index: KeyIndex
  readonly tally: MoveTally
  readonly comparisons: Comparisons
  /** A peer has confirmed all that it was owed. */
  gave(now: Instant, effects: Effect[]): void
  /** All that was here of a partition when it had this sum is held by `target`, or will be by a hint. */
  confirmed(now: Instant, target: PeerId, partition: number, sum: TrieSum, effects: Effect[]): void
}

export class Giving {
  readonly #parts: GivingParts
  readonly #handovers = new Map<PeerId, Handover>()

  constructor(parts: GivingParts) {
    this.#parts = parts
  }

  /** True while there is something that a peer has not confirmed. */
  isGivingTo(target: PeerId): boolean {
    return this.#handovers.has(target)
  }

  /** Ends all that is under way: the ring changed. */
  stop(): void {
    this.#handovers.clear()
  }

  /** A peer is to get all that is here of a partition, from `notBeforeMs` on. {@link Giving.pump} starts it. */
  owe(now: Instant, target: PeerId, partition: number, notBeforeMs: number): void {
    const handover = this.#handoverFor(now, target)
    handover.rest.set(partition, notBeforeMs)
    if (!handover.isBusy) handover.wakeAtMs = Math.min(handover.wakeAtMs, notBeforeMs)
  }

  /** A peer is to get the copies below these prefixes, which it was found to lack. */
  give(now: Instant, target: PeerId, lacking: readonly (Prefix & { readonly isVersion?: boolean })[], effects: Effect[]): void {
    const handover = this.#handoverFor(now, target)
    handover.lacking.push(...lacking.map(({ depth, prefix, isVersion = false }) => ({ ...indexRange(depth, prefix), isVersion })))
    this.pump(now, effects)
  }

  /** Starts what may run. */
  pump(now: Instant, effects: Effect[]): void {
    let busy = this.#busy()
    for (const handover of [...this.#handovers.values()]) {
      if (busy >= givesMax) return
      if (handover.isBusy || handover.wakeAtMs > now.ms || !this.#isCurrent(handover)) continue
      this.#goOn(now, handover, effects)
      if (handover.isBusy) busy += 1
    }
  }

  /** That peer answers again. */
  reachable(now: Instant, peer: PeerId, effects: Effect[]): void {
    const handover = this.#handovers.get(peer)
    if (handover === undefined) return
    handover.isAway = false
    handover.heardAtMs = now.ms
    if (!handover.isBusy) handover.wakeAtMs = now.ms
    this.pump(now, effects)
  }

  deadline(): number {
    // Those that wait for their turn go on when another comes to rest.
    if (this.#busy() >= givesMax) return Number.POSITIVE_INFINITY
    let earliest = Number.POSITIVE_INFINITY
    for (const { isBusy, wakeAtMs } of this.#handovers.values()) if (!isBusy) earliest = Math.min(earliest, wakeAtMs)
    return earliest
  }

  #handoverFor(now: Instant, target: PeerId): Handover {
    const handover = this.#handovers.get(target) ?? newHandover(now, target)
    this.#handovers.set(target, handover)
    return handover
  }

  #isCurrent(handover: Handover): boolean {
    return this.#handovers.get(handover.target) === handover
  }

  #busy(): number {
    let busy = 0
    for (const { isBusy } of this.#handovers.values()) if (isBusy) busy += 1
    return busy
  }

  /** Takes the next step for a peer: hints for what it lacks, else the next comparison. */
  #goOn(now: Instant, handover: Handover, effects: Effect[]): void {
    const { admission, comparisons, hints, routing } = this.#parts
    const { target } = handover
    const waiting = hints.count(target)
    if (waiting < handover.waiting) handover.fewerAtMs = handover.heardAtMs = now.ms
    handover.waiting = waiting
    handover.isAway ||= now.ms - handover.heardAtMs > giveMs.patience
    // Where none are delivered it goes on: a peer that takes nothing does not hold up the others.
    if (waiting > transferHintsMax && now.ms - handover.fewerAtMs < giveMs.stalled) return this.#rest(handover, now.ms + giveMs.pace)
    if (handover.lacking.length > 0) {
      if (!admission.mayStart(now)) return this.#rest(handover, now.ms + admission.waitMs(now))
      return this.#keepHints(now, handover, effects)
    }
    for (const [partition, sum] of handover.compared) {
      handover.compared.delete(partition)
      this.#parts.confirmed(now, target, partition, sum, effects)
    }
    if (!this.#isCurrent(handover)) return
    const chosen = this.#choose(now, handover, effects)
    if (handover.isBusy || !this.#isCurrent(handover)) return
    if (chosen.length === 0) return this.#waitForRest(now, handover, effects)
    if (!handover.isAway && !routing.isReachable(target)) return this.#rest(handover, now.ms + giveMs.away)
    if (comparisons.isWith(target)) return this.#rest(handover, now.ms + giveMs.busy)
    if (!admission.mayStart(now)) return this.#rest(handover, now.ms + admission.waitMs(now))
    this.#compare(now, handover, chosen, effects)
  }

  /** Partitions to be compared now. Nobody lacks anything of those that are empty here, so a peer without data opens no connections because of a change. */
  #choose(now: Instant, handover: Handover, effects: Effect[]): readonly number[] {
    const { index, confirmed } = this.#parts
    const { rest, target } = handover
    const chosen: number[] = []
    const empty: number[] = []
    for (const [partition, atMs] of rest) {
      if (chosen.length >= givenPartitionsMax) break
      if (atMs > now.ms) continue
      if (!index.trie.isKnown(partition)) {
        if (chosen.length === 0) this.#load(handover, partition, effects)
        break
      }
      if (index.sumOf(partition).count === 0) empty.push(partition)
      else chosen.push(partition)
    }
    for (const partition of empty) rest.delete(partition)
    for (const partition of empty) confirmed(now, target, partition, noSum, effects)
    return chosen
  }

  #load(handover: Handover, partition: number, effects: Effect[]): void {
    this.#work(handover)
    const loaded = (at: Instant, isLoaded: boolean, out: Effect[]): void => {
      this.#rest(handover, at.ms + (isLoaded ? 0 : giveMs.failed))
      this.pump(at, out)
    }
    this.#parts.index.loader.load(partition, loaded, effects)
  }

  /** Nothing can be compared now: later, or all is done. */
  #waitForRest(now: Instant, handover: Handover, effects: Effect[]): void {
    let earliest = Number.POSITIVE_INFINITY
    for (const atMs of handover.rest.values()) earliest = Math.min(earliest, atMs)
    if (handover.rest.size > 0) return this.#rest(handover, earliest)
    this.#handovers.delete(handover.target)
    this.#parts.gave(now, effects)
  }

  #compare(now: Instant, handover: Handover, partitions: readonly number[], effects: Effect[]): void {
    const { comparisons, index } = this.#parts
    const depth = index.trie.partitionBits
    for (const partition of partitions) {
      handover.rest.delete(partition)
      handover.compared.set(partition, index.sumOf(partition))
    }
    const chosen = partitions.map(prefix => ({ depth, prefix }))
    if (handover.isAway) return this.give(now, handover.target, chosen, effects)
    this.#work(handover)
    const ended = (at: Instant, compared: Compared, out: Effect[]): void => {
      if (this.#isCurrent(handover)) this.#ended(at, handover, compared, out)
    }
    comparisons.begin(now, handover.target, chosen, ended, effects)
  }

  #ended(now: Instant, handover: Handover, { status, lacking, later }: Compared, effects: Effect[]): void {
    const isOk = status === 'ok'
    if (isOk) handover.heardAtMs = now.ms
    handover.turnedAway = isOk && later.size > 0 ? handover.turnedAway + 1 : 0
    const againMs = now.ms + (isOk ? Math.min(giveMs.busy * 2 ** (handover.turnedAway - 1), giveMs.busyMax) : giveMs.refused)
    for (const partition of isOk ? later : [...handover.compared.keys()]) {
      handover.compared.delete(partition)
      handover.rest.set(partition, againMs)
    }
    this.#rest(handover, now.ms)
    this.give(now, handover.target, lacking, effects)
  }

  /** Keeps a hint for each of the next copies; a page of which one could not be kept is read again. */
  #keepHints(now: Instant, handover: Handover, effects: Effect[]): void {
    const chosen = handover.lacking.splice(-scansMax)
    const limit = Math.ceil(transferPageRows / chosen.length)
    this.#work(handover)
    const start = (range: LackedRows, ended: Ended): void => {
      const done = (at: Instant, rows: Page['rows'], out: Effect[]): void => {
        if (this.#isCurrent(handover)) this.#keepPage(at, handover, { range, rows, limit }, ended, out)
      }
      const page = { prefix: prefixes.index, after: range.after, before: range.before, limit }
      effects.push({ kind: 'scan', ...page, done, fail: (at, _failure, out) => done(at, undefined, out) })
    }
    const then: Ended = (at, isDone, out) => {
      if (!this.#isCurrent(handover)) return
      this.#rest(handover, at.ms + (isDone ? 0 : giveMs.failed))
      this.pump(at, out)
    }
    forAll(now, chosen, start, then, effects)
  }

  #keepPage(now: Instant, handover: Handover, { range, rows, limit }: Page, ended: Ended, effects: Effect[]): void {
    const { hints, tally } = this.#parts
    const { target } = handover
    const keys = indexedKeys(rows ?? []).map(({ key }) => key)
    const last = rows?.length === limit ? rows.at(-1) : undefined
    const start = (key: Uint8Array, kept: Ended): void => {
      if (range.isVersion) hints.known.hasVersion(target, key)
      hints.keep(now, [target], key, effects, kept)
    }
    const then: Ended = (at, allKept, out) => {
      const isDone = allKept && rows !== undefined
      if (!isDone) handover.lacking.push(range)
      else if (last !== undefined) handover.lacking.push({ ...range, after: last.key })
      if (isDone) tally.gives(keys.length, sizeOf(hints, target, keys))
      ended(at, isDone, out)
    }
    forAll(now, keys, start, then, effects)
  }

  /** Something is under way that will answer. */
  #work(handover: Handover): void {
    handover.isBusy = true
    handover.wakeAtMs = Number.POSITIVE_INFINITY
  }

  /** Nothing is under way until `untilMs`. */
  #rest(handover: Handover, untilMs: number): void {
    handover.isBusy = false
    handover.wakeAtMs = untilMs
  }
}

/** Bytes of copies that wait for a peer. */
function sizeOf(hints: HintedHandoff, target: PeerId, keys: readonly Uint8Array[]): number {
  return keys.reduce((bytes, key) => bytes + hints.sizeOf(target, key), 0)
}

function newHandover({ ms }: Instant, target: PeerId): Handover {
  return {
    target,
    rest: new Map(),
    compared: new Map(),
    lacking: [],
    isBusy: false,
    wakeAtMs: ms,
    heardAtMs: ms,
    turnedAway: 0,
    isAway: false,
    waiting: 0,
    fewerAtMs: ms
  }
}
